/**
 * The actions for the resource that a page shows: a row of buttons, and a dialog that previews the
 * effect of an action before it runs.
 */
import { type Signal, useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { useEffect, useId, useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import type {
  ActionCall,
  OfferedAction,
} from '../../../src/core/wire/monitoring/management-actions.ts'
import {
  type ActionAnswer,
  actionOf,
  actionsOn,
  carryOut,
  type Order,
  preview,
} from '../data/actions.ts'
import { Refusal, Silence } from '../data/api.ts'
import { nameOf, who } from '../data/fabric.ts'
import { named, visible } from '../words.ts'
import { Field, fieldsOf, inputOf, isComplete, schemaOf, type Typed } from './action-fields.tsx'
import { Command } from './command.tsx'

/** The resource that an action applies to. */
interface Target {
  /** The kind of resource, such as `node`, `queue` or `problem`. */
  readonly subject: string
  /** The id used in API paths: the URL for a node, or `CLUSTER/NAME` for a queue. */
  readonly id: string
  /** The display name. */
  readonly name: string
}

/**
 * Input values that are already fixed and need no form field. Values that are undefined are omitted
 * from the request.
 */
export type Preset = Readonly<Record<string, unknown>>

interface ActionsProps extends Target {
  /**
   * The resource as returned by its own API endpoint. Its state determines which actions are
   * offered.
   */
  readonly thing: object
  /**
   * Returns the input that the page has already fixed for an action, such as the selected messages,
   * or undefined to hide the action. By default, all actions are offered with no preset input.
   */
  readonly preset?: (action: OfferedAction) => Preset | undefined
  /**
   * If true, the buttons look like links. Use this in lists, which would otherwise be full of
   * buttons.
   */
  readonly isQuiet?: boolean
  /** Content to show before the buttons. */
  readonly children?: ComponentChildren
}

interface Chosen {
  readonly action: OfferedAction
  readonly preset: Preset
}

/** Shows a button for each available action. Renders nothing if the user may not perform any. */
export function Actions({
  children,
  preset = () => ({}),
  id,
  isQuiet = false,
  name,
  subject,
  thing,
}: ActionsProps) {
  const open = useSignal<Chosen | undefined>(undefined)
  const offered = actionsOn(subject, thing).flatMap((action): Chosen | readonly [] => {
    const settled = preset(action)
    return settled === undefined ? [] : { action, preset: settled }
  })
  if (offered.length === 0 && open.value === undefined) return null
  const usual = offered.filter(({ action }) => action.rare !== true)
  const rare = offered.filter(({ action }) => action.rare === true)
  // Buttons are keyed by position and not by name, so that a button that replaces another keeps the
  // focus.
  const button = (one: Chosen, at: number) => (
    <button
      key={at}
      type="button"
      class={isQuiet ? 'plain' : 'act'}
      aria-haspopup="dialog"
      title={visible(one.action.description)}
      onClick={() => (open.value = one)}
    >
      {`${visible(one.action.title)}…`}
    </button>
  )
  return (
    <fieldset class="actions" aria-label={`What you can do: ${named(name)}`}>
      {children}
      {usual.map(button)}
      {rare.length > 0 && (
        <details class="rare">
          <summary>More</summary>
          {rare.map(button)}
        </details>
      )}
      {open.value !== undefined && (
        <ActionDialog
          {...open.value}
          target={{ subject, id, name }}
          close={() => (open.value = undefined)}
        />
      )}
    </fieldset>
  )
}

interface TakeBackProps {
  /**
   * The action that undoes a change, taken from its audit record. It is null or undefined if the
   * change cannot be undone.
   */
  readonly call: ActionCall | null | undefined
  /** The id of the audit record. */
  readonly recordId: string
}

export function TakeBack({ call, recordId }: TakeBackProps) {
  const isOpen = useSignal(false)
  const action = call ? actionOf(call) : undefined
  if (!call || action === undefined) return null
  const { id, input, subject } = call
  const nothingElse = Object.fromEntries(
    Object.keys(schemaOf(action).properties).map((member) => [member, undefined]),
  )
  const name = subject === 'node' ? nameOf(id) : id.slice(id.indexOf('/') + 1)
  return (
    <>
      <button
        type="button"
        class="plain"
        aria-haspopup="dialog"
        onClick={() => (isOpen.value = true)}
      >
        Undo…
      </button>
      {isOpen.value && (
        <ActionDialog
          action={action}
          target={{ subject, id, name }}
          preset={{ ...nothingElse, ...input }}
          reverts={recordId}
          close={() => (isOpen.value = false)}
        />
      )}
    </>
  )
}

interface DialogProps {
  readonly action: OfferedAction
  readonly target: Target
  readonly preset: Preset
  /** The id of the audit record that this action undoes. */
  readonly reverts?: string
  readonly close: () => void
}

/** The result of a dry run. */
interface Preview {
  readonly answer?: ActionAnswer
  readonly problem?: Error
}

/** The debounce delay for the preview while the user is typing. */
const DEBOUNCE_MS = 300
const REASON_MAX = 500

function ActionDialog({ action, close, preset, reverts, target }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  const title = useId()
  const typed = useSignal<Typed>({})
  const reason = useSignal(typeof preset.reason === 'string' ? preset.reason : '')
  const confirm = useSignal('')
  const isForced = useSignal(false)
  const isSending = useSignal(false)
  const failure = useSignal<Error | undefined>(undefined)
  const fields = fieldsOf(action, preset)
  const order: Order = {
    subject: target.subject,
    id: target.id,
    action: action.name,
    input: { ...preset, ...inputOf(fields, typed.value) },
    reverts,
  }
  const isReady = isComplete(fields, typed.value)
  const expected = usePreview(order, isReady, isForced.value)
  const key = useMemo(newKey, [JSON.stringify([order, isForced.value])])
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const { answer, problem } = expected
  const isExplained = action.needs_reason !== true || reason.value.trim() !== ''
  const isConfirmed =
    isExplained && (!action.confirm || confirm.value.trim() === (answer?.confirm ?? target.name))

  const submit = async (event: Event): Promise<void> => {
    event.preventDefault()
    if (isSending.value || !isReady || !isConfirmed) return
    isSending.value = true
    failure.value = undefined
    try {
      await carryOut(order, {
        key,
        reason: reason.value.trim(),
        ...(action.confirm && { confirm: confirm.value.trim() }),
        force: isForced.value,
      })
      dialog.current?.close()
    } catch (error) {
      failure.value = error as Error
    }
    isSending.value = false
  }

  return (
    <dialog
      ref={dialog}
      class="action"
      aria-labelledby={title}
      onClose={close}
      onCancel={(event) => isSending.value && event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2 id={title}>
          {`${visible(action.title)}: `}
          <bdi>{named(typeof preset.job_id === 'string' ? preset.job_id : target.name)}</bdi>
        </h2>
        <p class="quiet">{asSentence(action.description)}</p>
        {fields.map((field) => (
          <Field
            key={field.name}
            field={field}
            target={target.id}
            value={typed.value[field.name] ?? String(field.default ?? '')}
            onChange={(value) => (typed.value = { ...typed.value, [field.name]: value })}
          />
        ))}
        <Effect {...expected} isReady={isReady} />
        {(isForced.value || canForce(problem)) && (
          <label class="tick">
            <input
              type="checkbox"
              checked={isForced.value}
              onChange={(event) => (isForced.value = event.currentTarget.checked)}
            />
            Force this action
          </label>
        )}
        {action.confirm && (
          <label>
            <span>
              This cannot be undone. To confirm, type{' '}
              <code>{named(answer?.confirm ?? target.name)}</code>
            </span>
            <input
              required
              autocomplete="off"
              spellcheck={false}
              value={confirm}
              onInput={(event) => (confirm.value = event.currentTarget.value)}
            />
          </label>
        )}
        <Reason isRequired={action.needs_reason === true} text={reason} />
        {failure.value !== undefined && (
          <p role="alert" class="crit">
            {whyFailed(failure.value)}
          </p>
        )}
        <Buttons
          title={action.title}
          canSend={isReady && isConfirmed && answer !== undefined}
          isSending={isSending.value}
          cancel={() => dialog.current?.close()}
        />
        {answer !== undefined && <Command>{answer.command}</Command>}
      </form>
    </dialog>
  )
}

interface ReasonProps {
  readonly isRequired: boolean
  readonly text: Signal<string>
}

function Reason({ isRequired, text }: ReasonProps) {
  return (
    <label>
      <span>
        Reason{' '}
        <span class="faint">
          {isRequired ? '(visible to others)' : '(optional, visible to others)'}
        </span>
      </span>
      <input
        required={isRequired}
        maxLength={REASON_MAX}
        autocomplete="off"
        value={text}
        onInput={(event) => (text.value = event.currentTarget.value)}
      />
    </label>
  )
}

interface ButtonsProps {
  readonly title: string
  readonly canSend: boolean
  readonly isSending: boolean
  readonly cancel: () => void
}

function Buttons({ cancel, canSend, isSending, title }: ButtonsProps) {
  return (
    <div class="buttons">
      <button type="submit" class="act do-it" disabled={isSending || !canSend}>
        {isSending ? 'Waiting for the node…' : visible(title)}
      </button>
      <button type="button" class="act" disabled={isSending} onClick={cancel}>
        Cancel
      </button>
    </div>
  )
}

function Effect({ answer, isReady, problem }: Preview & { readonly isReady: boolean }) {
  return (
    <div role="status" class="effect">
      {answer !== undefined && <p>{asSentence(answer.summary)}</p>}
      {problem !== undefined && <p class="crit">{asSentence(problem.message)}</p>}
      {answer === undefined && problem === undefined && (
        <p class="faint">
          {isReady ? 'Loading the preview…' : 'Fill in the fields to see what will happen.'}
        </p>
      )}
    </div>
  )
}

/** Runs a dry run of the action, and repeats it whenever the input changes. */
function usePreview(order: Order, isReady: boolean, isForced: boolean): Preview {
  const found = useSignal<Preview>({})
  const asked = useRef(false)
  useEffect(() => {
    found.value = {}
    if (!isReady) return
    const stop = new AbortController()
    const timer = setTimeout(
      () =>
        preview(order, stop.signal, isForced).then(
          (answer) => (found.value = { answer }),
          (problem: Error) => {
            if (!stop.signal.aborted) found.value = { problem }
          },
        ),
      asked.current ? DEBOUNCE_MS : 0,
    )
    asked.current = true
    return () => {
      clearTimeout(timer)
      stop.abort()
    }
  }, [JSON.stringify(order), isReady, isForced])
  return found.value
}

/**
 * Returns whether the user can override a refusal. An administrator may force an action that was
 * refused to protect the fabric.
 */
function canForce(problem: Error | undefined): boolean {
  return (
    problem instanceof Refusal &&
    problem.reason === 'force_needed' &&
    who.value?.permissions.includes('administer') === true
  )
}

function whyFailed(error: Error): string {
  return error instanceof Silence
    ? 'The node did not answer, so the action may or may not have run. It is safe to try again, because the action runs only once.'
    : asSentence(error.message)
}

/**
 * Creates a random idempotency key. `crypto.randomUUID` is not available on pages that are not
 * served over HTTPS.
 */
function newKey(): string {
  return [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => byte.toString(16).padStart(2, '0'))
    .join('')
}

/**
 * Ends a text with a full stop if necessary. The first letter is not capitalised, because the text
 * may start with a name.
 */
export function asSentence(text: string): string {
  return `${visible(text)}${/[.?!…]$/.test(text) ? '' : '.'}`
}
