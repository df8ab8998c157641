// Every change goes through one dialog: it shows the plan, asks for what is needed, and shows the
// server's answer if the change is refused.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Conflict } from "../lib/conflict";
import { place } from "../lib/location";
import { useSession } from "../lib/session";
import { useStore } from "../lib/store";
import { Notice } from "./basics";

export interface Field {
  name: string;
  label: string;
  value?: string;
  hint?: string;
  options?: string[];
  lines?: number;
  /**
   * For a field with options: gets the values from before the choice, and returns those that change
   * with it. If it throws, the choice is undone.
   */
  convert?: (before: Values, choice: string) => Values;
}

export type Values = Record<string, string | undefined>;

export interface Action {
  title: string;
  plan?: string[];
  fields?: Field[];
  /** For a dangerous action: the name that the user has to type. */
  confirm?: string;
  /** The word on the button; by default the first word of the title. */
  verb?: string;
  /** May return a message for the user, or the dialog that follows. */
  run?: (values: Values) => Promise<Action | string | undefined | void>;
}

/** The message of an editor that was saved as it was opened. */
export const UNCHANGED = "Nothing was changed.";

/** The fields that have a value, as one text. */
export const summaryOf = (fields: Field[]) =>
  fields.filter(({ value }) => value).map(({ label, value }) => `${label}: ${value}`).join("; ");

export function ActionButton(
  props: { label: string; action: () => Action; tone?: "primary" | "danger"; about?: string },
) {
  const session = useSession();
  return <button class={props.tone} onClick={() => session.dialog.set(props.action())}
    aria-label={props.about && `${props.label} ${props.about}`}>{props.label}</button>;
}

const inputOf = (form: HTMLFormElement, name: string) =>
  form.elements.namedItem(name) as HTMLInputElement;

/** Nobody can count the spaces in a name that has to be typed. */
const spelling = (text = "") => text.trim().replace(/ +/g, " ").normalize();

function Input(
  { field, readOnly, onChoose }: { field: Field; readOnly: boolean; onChoose: () => void },
) {
  const { name, value, options, lines } = field;
  const shared = { name, id: `field-${name}`, "aria-describedby": field.hint && `hint-${name}` };
  const text = { ...shared, readOnly, defaultValue: value, spellcheck: false, autocomplete: "off" };
  return <div class="field">
    <label for={shared.id}>{field.label}</label>
    {options
      ? <select {...shared} onChange={onChoose}>
        {options.map((each) => <option selected={each === value}>{each}</option>)}
      </select>
      : lines ? <textarea {...text} rows={lines} /> : <input {...text} />}
    {field.hint && <small id={`hint-${name}`}>{field.hint}</small>}
  </div>;
}

function Dialog({ action }: { action: Action }) {
  const session = useSession();
  const { dialog: current, message, changes } = session;
  const dialog = useRef<HTMLDialogElement>(null);
  const [failure, setFailure] = useState("");
  const [conflict, setConflict] = useState<Conflict<Values>>();
  const [isBusy, setBusy] = useState(false);
  const [typed, setTyped] = useState("");
  const { fields = [] } = action;
  // The address tells apart dialogs with the same title, such as for one key in two groups.
  const [owner] = useState(`${location.hash} ${action.title}`);
  const [draft, setDraft] = useState(session.draft?.owner === owner && session.draft.values);
  // A change event does not tell which option was chosen before it.
  const choices = useRef<Values>(Object.fromEntries(fields.flatMap(({ name, value, options }) =>
    (options ? [[name, value ?? options[0]]] : []))));
  useLayoutEffect(() => dialog.current?.showModal(), []);

  // FormData would change the line ends of a text.
  const valuesOf = (form: HTMLFormElement): Values =>
    Object.fromEntries(fields.map(({ name }) => [name, inputOf(form, name).value]));

  function choose({ name, convert }: Field) {
    if (!convert) return;
    const form = dialog.current!.querySelector("form")!;
    const input = inputOf(form, name);
    try {
      const changed = convert({ ...valuesOf(form), [name]: choices.current[name] }, input.value);
      for (const [each, text = ""] of Object.entries(changed)) inputOf(form, each).value = text;
      choices.current[name] = input.value;
      setFailure("");
    } catch (error) {
      input.value = choices.current[name] ?? "";
      setFailure((error as Error).message);
    }
  }

  function restore(form: HTMLFormElement, values: Values) {
    for (const { name, options } of fields) {
      inputOf(form, name).value = values[name] ?? "";
      if (options) choices.current[name] = values[name];
    }
    setDraft(false);
  }

  /** A user who leaves to look at the conflicting change can come back to the typed text. */
  function keepDraft(form: HTMLFormElement) {
    if (fields.length > 0) session.draft = { owner, values: valuesOf(form) };
  }

  async function submit(form: HTMLFormElement, run = action.run) {
    const values = valuesOf(form);
    setBusy(true);
    setFailure("");
    try {
      const result = await run?.(values);
      if (session.draft?.owner === owner) session.draft = undefined;
      dialog.current?.close();
      if (typeof result === "object") current.set(result);
      else message.set(result ?? `${action.title}: done.`);
    } catch (error) {
      setFailure((error as Error).message);
      setConflict(error instanceof Conflict ? error as Conflict<Values> : undefined);
      if (error instanceof Conflict) keepDraft(form);
      // The user may have closed the dialog while it waited.
      if (!dialog.current?.open) message.set((error as Error).message);
    }
    setBusy(false);
    changes.set(changes.value + 1);
  }

  const isDangerous = action.confirm !== undefined;
  return <dialog ref={dialog} aria-labelledby="dialog-title"
    onClose={() => current.value === action && current.set(null)}>
    <form onSubmit={(event) => { event.preventDefault(); void submit(event.currentTarget); }}
      onInput={(event) => conflict && keepDraft(event.currentTarget)}>
      <h2 id="dialog-title">{action.title}</h2>
      {action.plan && <ul>{action.plan.map((step) => <li>{step}</li>)}</ul>}
      {fields.map((field) =>
        <Input field={field} readOnly={!action.run} onChoose={() => choose(field)} />)}
      {isDangerous && <div class="field">
        <label for="confirm">Type <code>{action.confirm}</code> to confirm</label>
        <input id="confirm" autocomplete="off"
          onInput={(event) => setTyped(event.currentTarget.value)} />
      </div>}
      {failure && <Notice tone="bad">{failure}</Notice>}
      {conflict?.present !== undefined && <div class="field">
        <label for="present">What is stored now</label>
        <textarea id="present" readOnly rows={4} value={conflict.present} />
      </div>}
      <div class="buttons">
        {draft && <button type="button"
          onClick={(event) => restore(event.currentTarget.form!, draft)}>
          Restore what I typed
        </button>}
        {conflict?.override && <button type="button" class="danger" disabled={isBusy}
          onClick={({ currentTarget }) => void submit(currentTarget.form!, conflict.override?.run)}>
          {conflict.override.label}
        </button>}
        <button type="button" onClick={() => dialog.current?.close()}>Close</button>
        {action.run && <button class={isDangerous ? "danger filled" : "primary"}
          disabled={isBusy || (isDangerous && spelling(typed) !== spelling(action.confirm))}>
          {isBusy ? "Working…" : action.verb ?? action.title.split(" ")[0]}
        </button>}
      </div>
    </form>
  </dialog>;
}

/** The one place of the page where dialogs and their results appear. */
export function Actions() {
  const { dialog, message } = useSession();
  const action = useStore(dialog);
  const text = useStore(message);
  // A dialog belongs to the screen that has opened it, so Back closes it.
  useLayoutEffect(() => place.subscribe(() => dialog.set(null)), []);
  useEffect(() => {
    const timer = setTimeout(() => message.set(""), 6_000);
    return () => clearTimeout(timer);
  }, [text]);
  return <>
    {action && <Dialog key={action} action={action} />}
    <div role="status">{text && <div class="toast">{text}</div>}</div>
  </>;
}
