/**
 * All actions available through a node: those that its systems declare, and those on the node
 * itself.
 */
import { type Static, type TObject, type TSchema, Type } from 'typebox'
import type { ActionDefinition, ActionSubject } from '../../../cluster/contract/index.ts'
import { SettingsError } from '../../../core/settings/index.ts'
import { didYouMean, nearestName, shellCommand } from '../../../core/telemetry/index.ts'
import {
  type ActionCall,
  actionRequest,
  type FrameSchema,
  frameSchema,
  type OfferedAction,
} from '../../../core/wire/index.ts'
import { RequestRefusal } from '../../../observe/http-api/index.ts'
import { reasonOf } from './order.ts'

/** A provider of actions, which is either a system or the node itself. */
export interface ActionSource {
  readonly actions?: readonly ActionDefinition[]
  readonly subjects?: Readonly<Record<string, ActionSubject>>
  /** The capability that nodes with this system announce. */
  readonly capability?: string | undefined
  /** Returns the API that the actions use, or undefined if the system is disabled on this node. */
  api(): unknown
}

export interface ListedAction {
  readonly definition: ActionDefinition
  readonly offered: OfferedAction
  readonly source: ActionSource
  /** Locates the action's target. If undefined, every node that runs the system has the target. */
  readonly subject: ActionSubject | undefined
  /** The schema of the whole request body. */
  readonly body: FrameSchema<ActionBody>
}

/** The common request fields plus the action's own input. */
type ActionBody = Static<TObject<typeof actionRequest>> & Readonly<Record<string, unknown>>

/** The placeholder shown in the command of an action that requires a reason. */
const REASON_TO_FILL_IN = 'WHY'

export class ActionTable {
  /** All actions except those that the settings disable. */
  readonly all: readonly ListedAction[]
  readonly #off: ReadonlySet<string>

  /**
   * @param off The disabled actions, either individually (`queue.purge`) or by subject (`queue`).
   * @throws {SettingsError} If one of them does not exist, because the intended one would stay on.
   */
  constructor(sources: readonly ActionSource[], off: readonly string[]) {
    const subjects = Object.assign({}, ...sources.map((source) => source.subjects))
    this.#off = new Set(off)
    const declared = sources.flatMap((source) =>
      (source.actions ?? []).map((action) => listed(action, source, subjects)),
    )
    const names = declared.flatMap(({ definition: { name, subject } }) => [
      subject,
      `${subject}.${name}`,
    ])
    const unknown = off.find((name) => !names.includes(name))
    if (unknown !== undefined) {
      const message = `there is no action '${unknown}'${didYouMean(unknown, names)}`
      throw new SettingsError([
        { code: 'settings_bad_value', key: 'mgmt_disabled_actions', message },
      ])
    }
    this.all = declared.filter(({ definition }) => !this.isOff(definition))
  }

  /** Returns an action, or undefined if this node does not know it or its settings disable it. */
  find(subject: string, name: string): ListedAction | undefined {
    return this.all.find(
      ({ definition }) => definition.subject === subject && definition.name === name,
    )
  }

  isOff({ name, subject }: Pick<ActionDefinition, 'name' | 'subject'>): boolean {
    return this.#off.has(subject) || this.#off.has(`${subject}.${name}`)
  }

  /**
   * Builds a ready-to-send call of an action, including its CLI command.
   * @param url The monitoring service to use, if only that one can perform the action.
   */
  call(
    subject: string,
    id: string,
    action: string,
    input: Readonly<Record<string, unknown>> = {},
    url?: string,
  ): ActionCall {
    const { command: ownCommand, needsReason } = this.find(subject, action)?.definition ?? {}
    const options = Object.entries(input).flatMap(([name, value]) =>
      optionsOf(name, value, ownCommand !== undefined || name === 'reason'),
    )
    if (needsReason && input.reason === undefined) options.push('--reason', REASON_TO_FILL_IN)
    if (url !== undefined) options.push('--url', url)
    const command = shellCommand(ownCommand ?? `mpreg act ${subject} ${action}`, id, options)
    return { subject, id, action, input: input as ActionCall['input'], command }
  }
}

/** Returns the schema of the whole request body, for the documentation. */
export function bodyOf({ definition: { confirm, input } }: ListedAction): TSchema {
  const { confirm: typed, ...others } = actionRequest
  return Type.Object({ ...input, ...others, ...(confirm === true && { confirm: typed }) })
}

/** @throws {RequestRefusal} With status 400 if the body has unknown fields or invalid values. */
export function checkedBody(
  { body: schema, definition }: ListedAction,
  body: Readonly<Record<string, unknown>>,
): ActionBody {
  const members = Object.keys(definition.input ?? {})
  const allowed = [...members, ...Object.keys(actionRequest)]
  const unknown = Object.keys(body).find((name) => !allowed.includes(name))
  if (unknown === undefined) return parsedBody(schema, body)
  const near = nearestName(unknown, members)
  const guess = near === undefined ? '.' : `: did you mean "${near}"?`
  const shown = [...members, 'reason', 'force', ...(definition.confirm ? ['confirm'] : [])]
  throw new RequestRefusal(
    400,
    `the body has "${unknown}"${guess} It can have ${shown.join(', ')}`,
    near === undefined ? shown : [near],
  )
}

/** @throws {RequestRefusal} With status 400 if the body does not match the schema. */
export function parsedBody<T>(schema: FrameSchema<T>, body: unknown): T {
  const wrong = complaintAbout(schema, body)
  if (wrong !== undefined) throw new RequestRefusal(400, `the body is not as expected: ${wrong}`)
  return body as T
}

function complaintAbout(schema: FrameSchema<unknown>, body: unknown): string | undefined {
  try {
    schema.parse(body)
    return undefined
  } catch (error) {
    return reasonOf(error)
  }
}

function listed(
  definition: ActionDefinition,
  source: ActionSource,
  subjects: Readonly<Record<string, ActionSubject>>,
): ListedAction {
  const { confirm = false, description, input = {}, name, needsReason, offeredWhen } = definition
  const { isRare = false, permission, subject, title, undoneBy } = definition
  const schema = Type.Object({ ...input })
  // Keep this in a separate statement. Inside the cast, the compiler takes seconds to infer the
  // schema from the result type.
  const body: FrameSchema<unknown> = frameSchema<TSchema>(
    Type.Object({ ...input, ...actionRequest }),
  )
  return {
    definition,
    source,
    subject: subjects[subject],
    body: body as FrameSchema<ActionBody>,
    offered: {
      subject,
      name,
      title,
      description,
      permission,
      confirm,
      input: schema as unknown as OfferedAction['input'],
      offered_when: offeredWhen ?? null,
      undone_by: undoneBy ?? null,
      ...(needsReason && { needs_reason: true }),
      rare: isRare,
    },
  }
}

/**
 * Converts an input field to CLI options. A dedicated command has one option per field, while
 * `mpreg act` uses `--input`. A list repeats the option.
 */
function optionsOf(name: string, value: unknown, isOwnCommand: boolean): string[] {
  if (value === undefined || value === null) return []
  return [value].flat().flatMap((one) => {
    const text = typeof one === 'string' ? one : JSON.stringify(one)
    return isOwnCommand ? [`--${name.replaceAll('_', '-')}`, text] : ['--input', `${name}=${text}`]
  })
}
