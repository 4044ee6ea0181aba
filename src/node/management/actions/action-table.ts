/**
 * All that can be done through a node: what its systems declare, and what every node lets be done
 * to itself.
 */
import { type Static, type TObject, type TSchema, Type } from 'typebox'
import { RequestRefusal } from '../../../http-api/index.ts'
import type { ActionDefinition, ActionSubject } from '../../../systems/contract/index.ts'
import { nearestName, shellCommand } from '../../../telemetry/index.ts'
import {
  type ActionCall,
  actionRequest,
  type FrameSchema,
  frameSchema,
  type OfferedAction,
} from '../../../wire/index.ts'
import { reasonOf } from './order.ts'

/** Whoever declares actions: a system of the node, or the node itself. */
export interface ActionSource {
  readonly actions?: readonly ActionDefinition[]
  readonly subjects?: Readonly<Record<string, ActionSubject>>
  /** Announced by nodes that have it. */
  readonly capability?: string | undefined
  /** Undefined: switched off here. */
  api(): unknown
}

export interface ListedAction {
  readonly definition: ActionDefinition
  readonly offered: OfferedAction
  readonly source: ActionSource
  /** Undefined: whatever node has the system has the thing. */
  readonly subject: ActionSubject | undefined
  /** The whole body of a request. */
  readonly body: FrameSchema<ActionBody>
}

/** With the input of the action beside. */
type ActionBody = Static<TObject<typeof actionRequest>> & Readonly<Record<string, unknown>>

/** In the command of an action that nobody can do without one. */
const REASON_TO_FILL_IN = 'WHY'

export class ActionTable {
  /** Without those that the settings switch off. */
  readonly all: readonly ListedAction[]
  /** In the settings, and no action. */
  readonly unknownNames: readonly string[]
  readonly #off: ReadonlySet<string>

  /** @param off names of actions, as `queue.purge`, or of all on a kind of thing, as `queue` */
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
    this.unknownNames = off.filter((name) => !names.includes(name))
    this.all = declared.filter(({ definition }) => !this.isOff(definition))
  }

  /** Undefined: this node knows no such action, or its settings switch it off. */
  find(subject: string, name: string): ListedAction | undefined {
    return this.all.find(
      ({ definition }) => definition.subject === subject && definition.name === name,
    )
  }

  isOff({ name, subject }: Pick<ActionDefinition, 'name' | 'subject'>): boolean {
    return this.#off.has(subject) || this.#off.has(`${subject}.${name}`)
  }

  /**
   * An action ready to be sent.
   * @param url of the only monitoring service that can do it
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

/** The whole body of a request, for the documentation. */
export function bodyOf({ definition: { confirm, input } }: ListedAction): TSchema {
  const { confirm: typed, ...others } = actionRequest
  return Type.Object({ ...input, ...others, ...(confirm === true && { confirm: typed }) })
}

/** @throws RequestRefusal 400 */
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

/** @throws RequestRefusal 400 */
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
  // In a statement of its own: inside the cast, the compiler takes seconds to infer the schema from
  // the result.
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
 * A command of its own has an option for each member, `mpreg act` has `--input`. Lists repeat the
 * option.
 */
function optionsOf(name: string, value: unknown, isOwnCommand: boolean): string[] {
  if (value === undefined || value === null) return []
  return [value].flat().flatMap((one) => {
    const text = typeof one === 'string' ? one : JSON.stringify(one)
    return isOwnCommand ? [`--${name.replaceAll('_', '-')}`, text] : ['--input', `${name}=${text}`]
  })
}
