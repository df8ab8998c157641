// Users, their grants and their tokens.

import { type Api, get, send } from "../lib/api";
import { fromJson, fromPrintable, printable } from "../lib/bytes";
import { conditionsOf, deleteIfSame, guarded } from "../lib/conflict";
import { plural, time, wholeNumber } from "../lib/format";
import { href } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { type Action, ActionButton, type Values } from "../parts/action";
import { Card, Empty, Loaded, Screen, Table } from "../parts/basics";

type User = Api["User"];
type Grant = Api["Grant"];

const pathOf = (name = "") => `/v1/auth/users/${encodeURIComponent(name)}`;

const grantText = ({ role, group, prefix, prefix_base64 }: Grant) =>
  [role, group, printable(fromJson(prefix, prefix_base64)).replaceAll(" ", "\\x20")]
    .filter(Boolean).join(" ");

function grantOf(line: string) {
  const [role, group, prefix, ...rest] = line.trim().split(/\s+/);
  if (rest.length > 0) throw new RangeError(`“${line}”: write a space in a prefix as \\x20.`);
  return { role, group, prefix_base64: prefix && btoa(fromPrintable(prefix)) };
}

const getUsers = async () => (await get<Api["Users"]>("/v1/auth/users")).users;

const about = (user?: User) => ({
  what: user ? `the user ${user.name}` : "this user",
  opened: user ?? null,
  read: async ({ name = user?.name }: Values) =>
    (await getUsers()).find((each) => each.name === name?.trim()) ?? null,
  describe: ({ grants, tokens }: User) =>
    [...grants.map(grantText), `(${plural(tokens, "token")})`].join("\n"),
});

const edit = (user?: User): Action => ({
  title: user ? `Edit the grants of ${user.name}` : "Add a user",
  verb: "Save",
  plan: [
    "For keys: reader or writer, then sharded, a group number or *, and optionally a prefix.",
    "For the cluster: monitor, operator, backup or admin.",
  ],
  fields: [
    ...(user ? [] : [{ name: "name", label: "Name" }]),
    { name: "grants", label: "Grants", lines: 5, value: user?.grants.map(grantText).join("\n"),
      hint: "One per line, such as: writer sharded orders/" },
  ],
  run: guarded<User, Values>({
    ...about(user),
    offers: user && ["overwrite", "create"],
    write: async (base, { name = user?.name, grants = "" }) => {
      const json = { grants: grants.split("\n").filter((line) => line.trim()).map(grantOf) };
      await send("PUT", pathOf(name?.trim()), { json, headers: conditionsOf(base) });
    },
  }),
});

const remove = (user: User): Action => ({
  title: `Remove the user ${user.name}`,
  plan: ["Its tokens stop working within two seconds, and its open watches end."],
  confirm: user.name,
  run: guarded<User, Values>({
    ...about(user),
    write: (base) => deleteIfSame(pathOf(user.name), base),
  }),
});

const createToken = (name: string): Action => ({
  title: `Create a token for ${name}`,
  fields: [{ name: "ttl", label: "Time to live", hint: "In seconds. Empty: until it is revoked." }],
  run: async ({ ttl }) => {
    const json = ttl?.trim() ? { ttl: wholeNumber(ttl, "The time to live") } : {};
    const response = await send("POST", `${pathOf(name)}/tokens`, { json });
    const { token } = (await response.json()) as { token: string };
    return {
      title: `The new token of ${name}`,
      plan: ["Copy it now. It is not shown again."],
      fields: [{ name: "token", label: "Token", value: token, lines: 2 }],
    };
  },
});

const revoke = (name: string, id: string): Action => ({
  title: `Revoke the token ${id}`,
  plan: ["Clients that use it are rejected within two seconds, and their open watches end."],
  confirm: name,
  run: async () => void await send("DELETE", `${pathOf(name)}/tokens/${id}`),
});

function Tokens({ name }: { name: string }) {
  const polled = usePoll(() => get<Api["Tokens"]>(`${pathOf(name)}/tokens`), 5_000, name);
  return <Card title={`Tokens of ${name}`}
    actions={<ActionButton label="Create a token" action={() => createToken(name)} />}>
    <Loaded from={polled}>{({ tokens }) => tokens.length === 0
      ? <Empty>No tokens yet. Create one, so that this user can sign in.</Empty>
      : <Table label="tokens" titles={["Id", "Created", "Expires", ""]}>
        {tokens.map(({ id, created_at, expires_at }) => <tr key={id}>
          <td class="mono">{id}</td>
          <td>{time(created_at)}</td>
          <td>{expires_at ? time(expires_at) : "never"}</td>
          <td><div class="buttons">
            <ActionButton label="Revoke" about={id} tone="danger" action={() => revoke(name, id)} />
          </div></td>
        </tr>)}
      </Table>}
    </Loaded>
  </Card>;
}

function UserList({ selected }: { selected?: string }) {
  const polled = usePoll(getUsers, 5_000);
  const all = polled.data ?? [];
  return <Screen title="Users"
    actions={<ActionButton label="Add a user" tone="primary" action={() => edit()} />}>
    <Card><Loaded from={polled}>{(users) => users.length === 0
      ? <Empty>There is only the built-in admin. Add a user for each application and person.</Empty>
      : <Table label="users" titles={["User", "Grants", "#Tokens", ""]}>
        {users.map((user) => <tr key={user.name}>
          <td><a href={href("users", { name: user.name })}>{user.name}</a></td>
          <td class="wrap">{user.grants.map((g) => <span class="label">{grantText(g)}</span>)}</td>
          <td class="number">{user.tokens}</td>
          <td><div class="buttons">
            <ActionButton label="Edit" about={user.name} action={() => edit(user)} />
            <ActionButton label="Remove" about={user.name} tone="danger"
              action={() => remove(user)} />
          </div></td>
        </tr>)}
      </Table>}
    </Loaded></Card>
    {selected && all.some(({ name }) => name === selected) && <Tokens name={selected} />}
  </Screen>;
}

export function Users({ selected }: { selected?: string }) {
  if (useUser().identity.security !== "off") return <UserList selected={selected} />;
  return <Screen title="Users"><Card><Empty>
    This cluster is open: anyone who can reach it has full access. To get TLS and users, run{" "}
    <code>multiraftctl security init DIR</code> and start the nodes with{" "}
    <code>-security_dir DIR</code>.
  </Empty></Card></Screen>;
}
