// Finds out who the user is, and asks for a token if the cluster wants one.

import { render } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { type Api, get, refusals, token } from "./lib/api";
import { usePoll } from "./lib/poll";
import { User, UserContext } from "./lib/user";
import { Loaded, Notice } from "./parts/basics";
import { Shell } from "./shell";
import "./style.css";

function SignIn({ wasRefused, onDone }: { wasRefused: boolean; onDone: () => void }) {
  const [text, setText] = useState("");
  const [isMalformed, setMalformed] = useState(false);
  function submit(event: Event) {
    event.preventDefault();
    const isToken = /^[!-~]*$/.test(text.trim());
    setMalformed(!isToken);
    if (!isToken) return;
    if (text.trim()) token.set(text.trim());
    onDone();
  }
  return <main class="sign-in"><form class="card" onSubmit={submit}>
    <h1 class="brand"><img src="icon.svg" alt="" />multiraft</h1>
    {(wasRefused || isMalformed) &&
      <Notice tone="bad">This token is wrong, has expired or was revoked.</Notice>}
    <div class="field">
      <label for="token">Token</label>
      <input id="token" type="password" autocomplete="off" aria-describedby="token-hint" autofocus
        onInput={(event) => setText(event.currentTarget.value)} />
      <small id="token-hint">
        The admin token is in <code>admin.token</code> in the security directory. Leave the field
        empty if this browser has a client certificate.
      </small>
    </div>
    <button class="primary">Sign in</button>
  </form></main>;
}

function SignedIn({ signOut }: { signOut: () => void }) {
  // Asked again and again, so that the page follows changes of the user's grants.
  const polled = usePoll(() => get<Api["Identity"]>("/v1/auth/whoami"), 5_000);
  const user = useMemo(() => polled.data && new User(polled.data), [JSON.stringify(polled.data)]);
  if (!user) return <main><Loaded from={polled}>{() => null}</Loaded></main>;
  return <UserContext.Provider value={user}>
    <Shell signOut={token.get() ? signOut : undefined} />
  </UserContext.Provider>;
}

function App({ isStrict }: { isStrict: boolean }) {
  const [state, setState] = useState(isStrict && !token.get() ? "out" : "in");
  const leave = (next: string) => {
    token.clear();
    setState(next);
  };
  useEffect(() => refusals.subscribe(() => leave("refused")), []);
  return state === "in" ? <SignedIn signOut={() => leave("out")} />
    : <SignIn wasRefused={state === "refused"} onDone={() => setState("in")} />;
}

void fetch("mode.txt").then((response) => response.text()).catch(() => "").then((mode) =>
  render(<App isStrict={mode === "strict"} />, document.getElementById("app")!));
