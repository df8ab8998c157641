// What placement does, and the rules that it follows.

import { type Api, get, send } from "../lib/api";
import { fromJson, fromPrintable, printable } from "../lib/bytes";
import { conditionsOf, deleteIfSame, guarded } from "../lib/conflict";
import { count, listOf, plural, wholeNumber } from "../lib/format";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { type Action, ActionButton, type Field, type Values, summaryOf } from "../parts/action";
import { Card, Loaded, Notice, Prose, Table } from "../parts/basics";
import { KEY_HINT } from "./range";
import { spanText } from "./range_map";

type Rule = Api["Rule"];

const pathOf = (id = "") => `/v1/placement/rules/${encodeURIComponent(id)}`;
const startOf = (rule?: Rule) => fromJson(rule?.start, rule?.start_base64);
const endOf = (rule?: Rule) => fromJson(rule?.end, rule?.end_base64);

const setPaused = (paused: boolean): Action => ({
  title: paused ? "Pause placement" : "Resume placement",
  plan: [paused ? "Until you resume, replicas are not moved or replaced, even if a node fails."
    : "Replicas are repaired and balanced again."],
  run: async () => void await send("PUT", "/v1/placement", { json: { paused } }),
});

const ruleOf = (values: Values): Api["NewRule"] => ({
  start_base64: btoa(fromPrintable(values.start ?? "")),
  end_base64: btoa(fromPrintable(values.end ?? "")),
  priority: wholeNumber(values.priority, "The priority"),
  voters: wholeNumber(values.voters, "The number of voters"),
  learners: wholeNumber(values.learners, "The number of learners"),
  constraints: values.constraints?.split(",").filter((each) => each.trim()),
  leaders: values.leaders?.split(",").filter((each) => each.trim()),
  spread: listOf(values.spread),
  isolation: values.isolation,
  ...(values.delimiter &&
    { delimiter: values.delimiter, depth: wholeNumber(values.depth, "The depth") }),
});

const fieldsOf = (rule?: Rule): Field[] => [
  { name: "start", label: "From key", value: printable(startOf(rule)), hint: KEY_HINT },
  { name: "end", label: "Up to key", value: printable(endOf(rule)), hint: "Empty: the last." },
  { name: "voters", label: "Voters", value: String(rule?.voters ?? 3) },
  { name: "learners", label: "Learners", value: String(rule?.learners ?? 0) },
  { name: "constraints", label: "Constraints", value: rule?.constraints.join(", "),
    hint: "Such as disk=ssd, zone!=c" },
  { name: "leaders", label: "Preferred leaders", value: rule?.leaders.join(", ") },
  { name: "spread", label: "Spread over", value: rule?.spread.join(", ") ?? "zone, rack, host" },
  { name: "isolation", label: "Isolation", value: rule?.isolation },
  { name: "delimiter", label: "Delimiter", value: rule?.delimiter,
    hint: "Keys that share a prefix with this many delimiters stay in one range." },
  { name: "depth", label: "Depth", value: String(rule?.depth ?? 1) },
  { name: "priority", label: "Priority", value: String(rule?.priority ?? 0) },
];

const getRules = async () => (await get<Api["Rules"]>("/v1/placement/rules")).rules;

const about = (rule?: Rule) => ({
  what: rule ? `the rule ${rule.id}` : "this rule",
  opened: rule ?? null,
  read: async ({ id = rule?.id }: Values) =>
    (await getRules()).find((each) => each.id === id?.trim()) ?? null,
  describe: (present: Rule) => summaryOf(fieldsOf(present)),
});

const edit = (rule?: Rule): Action => ({
  title: rule ? `Edit the rule ${rule.id}` : "Add a rule",
  verb: "Save",
  plan: ["Ranges are split at the rule's boundaries, and replicas move to satisfy the rule."],
  fields: [...(rule ? [] : [{ name: "id", label: "Name" }]), ...fieldsOf(rule)],
  run: guarded<Rule, Values>({
    ...about(rule),
    offers: rule && ["overwrite", "create"],
    write: async (base, values) => void await send("PUT", pathOf(rule?.id ?? values.id?.trim()),
      { json: ruleOf(values), headers: conditionsOf(base) }),
  }),
});

const remove = (rule: Rule): Action => ({
  title: `Delete the rule ${rule.id}`,
  plan: ["Its keys follow the remaining rules, so their replicas may move or become fewer."],
  confirm: rule.id,
  run: guarded<Rule, Values>({
    ...about(rule),
    write: (base) => deleteIfSame(pathOf(rule.id), base),
  }),
});

export function Rules() {
  const mayChange = useUser().is("operator");
  const polled = usePoll(getRules, 5_000);
  return <Card title="Rules"
    actions={mayChange && <ActionButton label="Add a rule" action={() => edit()} />}>
    <Loaded from={polled}>{(rules) =>
      <Table label="rules" titles={["Rule", "Keys", "Replicas", "Constraints", "Spread over", ""]}>
        {rules.map((rule) => <tr key={rule.id}>
          <td><strong>{rule.id}</strong></td>
          <td class="mono wrap">{spanText(startOf(rule), endOf(rule))}</td>
          <td>
            {plural(rule.voters, "voter")}
            {rule.learners > 0 && `, ${plural(rule.learners, "learner")}`}
          </td>
          <td>{rule.constraints.map((text) => <span class="label">{text}</span>)}</td>
          <td>{rule.spread.join(", ")}</td>
          <td>{mayChange && <div class="buttons">
            <ActionButton label="Edit" about={`rule ${rule.id}`} action={() => edit(rule)} />
            {rule.id !== "default" && <ActionButton label="Delete" about={`rule ${rule.id}`}
              tone="danger" action={() => remove(rule)} />}
          </div>}</td>
        </tr>)}
      </Table>}
    </Loaded>
  </Card>;
}

export function Placement() {
  const polled = usePoll(() => get<Api["Placement"]>("/v1/placement"), 3_000);
  const paused = polled.data?.paused;
  const titles = ["Node", "#Replicas", "#Leads", "#Arriving", "#Leaving", "Notes"];
  return <Card title="Placement" actions={useUser().is("operator") && paused !== undefined &&
    <ActionButton label={paused ? "Resume" : "Pause"} action={() => setPaused(!paused)} />}>
    <Loaded from={polled}>{(status) => <>
      {status.unmet_rules.map((text) => <Notice tone="warn">{text}</Notice>)}
      <p class="muted">
        {status.paused ? "Paused" : status.waiting ? <Prose text={status.waiting} />
          : status.moves > 0 ? `${plural(status.moves, "move")} in progress` : "Nothing is moving"}.
      </p>
      <Table label="placement" titles={titles}>{status.nodes.map((node) => <tr key={node.id}>
        <td><strong>Node {node.id}</strong></td>
        {[count(node.replicas), count(node.leaders), node.incoming, node.outgoing]
          .map((text) => <td class="number">{text}</td>)}
        <td class="muted wrap"><Prose text={node.reasons.join("; ")} /></td>
      </tr>)}</Table>
    </>}</Loaded>
  </Card>;
}
