/**
 * Silences let operators announce planned work, so that the resulting problems send no
 * notifications. A silence changes no node and is shared by all nodes.
 */
import { Type } from 'typebox'
import { type ActionOrder, actionsOn } from '../../../cluster/contract/index.ts'
import { DETECTOR_CODES, FINDING_CODES, nearestName } from '../../../core/telemetry/index.ts'
import { type NodeRow, SILENCE_MINUTES_MAX, type Silence } from '../../../core/wire/index.ts'
import type { Silences } from '../../../observe/silences/index.ts'
import { systemDoctors } from '../../host/systems/definitions.ts'
import { placeOf } from '../common/shared-acknowledgements.ts'
import { minutesText } from './duration-text.ts'
import { whatOf } from './order.ts'

export interface SilenceControl {
  readonly silences: Pick<Silences, 'of' | 'set'>
  /** The name of the node that received the request. */
  readonly name: string
  nodes(): readonly Pick<NodeRow, 'cluster_id'>[]
}

interface SilenceInput {
  readonly minutes?: number
}

type Order = Pick<ActionOrder<SilenceInput>, 'input' | 'name' | 'target'>

const MINUTES = 60

export const silenceActions = [
  ...silencing('node', 'a node'),
  ...silencing('cluster', 'a cluster'),
  ...silencing('kind', 'one kind (such as clock_skewed)'),
]

function silencing(subject: Silence['subject'], whose: string) {
  const action = actionsOn<SilenceControl>(subject)
  const shared = { permission: 'acknowledge', isShared: true } as const
  return [
    action({
      ...shared,
      name: 'silence',
      // The title names the subject, because several silence actions appear next to one problem.
      title: `Silence this ${subject}`,
      description: `Suppress notifications for problems of ${whose} during planned work. The problems are still shown, marked as silenced`,
      done: 'silenced',
      needsReason: true,
      offeredWhen: { member: 'silenced', values: [false] },
      undoneBy: 'unsilence',
      input: {
        minutes: Type.Optional(
          Type.Integer({
            minimum: 1,
            maximum: SILENCE_MINUTES_MAX,
            default: MINUTES,
            description: 'How long',
          }),
        ),
      },
      preview(control, order) {
        refuseUnknown(control, subject, order.target)
        return `Problems of ${whatOf({ ...order, subject })} notify nobody for ${lengthOf(order)}`
      },
      async run(control, order) {
        const { at, input, reason, target: id } = order
        const { silences } = control
        refuseUnknown(control, subject, id)
        const before = silences.of(subject, id)
        const until = at + (input.minutes ?? MINUTES) * 60
        const by = placeOf(order, control.name)
        await silences.set({ subject, id, by, reason: reason ?? '', until })
        return {
          summary: `Problems of ${whatOf({ ...order, subject })} notify nobody for ${lengthOf(order)}`,
          details: { until },
          ...(before && { undo: silencedAgain(before, at) }),
        }
      },
    }),
    action({
      ...shared,
      name: 'unsilence',
      title: 'End the silence',
      description: `End a silence early, so that ongoing problems of ${whose} send notifications again`,
      done: 'no longer silenced',
      offeredWhen: { member: 'silenced', values: [true] },
      preview: ({ silences }, order) =>
        silences.of(subject, order.target) === undefined
          ? unsilencedText(subject, order)
          : `Problems of ${whatOf({ ...order, subject })} notify people again`,
      async run(control, order) {
        const { at, target: id } = order
        const before = control.silences.of(subject, id)
        if (before === undefined)
          return { status: 'unchanged', summary: unsilencedText(subject, order) }
        const by = placeOf(order, control.name)
        await control.silences.set({ ...before, by, until: at })
        return {
          summary: `Problems of ${whatOf({ ...order, subject })} notify people again`,
          undo: silencedAgain(before, at),
        }
      },
    }),
  ]
}

/**
 * Returns the undo action that restores a silence for its remaining time, with its original reason.
 */
function silencedAgain({ reason, until }: Silence, now: number) {
  return { action: 'silence', input: { minutes: Math.ceil((until - now) / 60), reason } }
}

/**
 * Checks that a cluster or kind of problem exists. Nodes have already been resolved at this point.
 * @throws {Error} If the id is unknown.
 */
function refuseUnknown(
  { nodes }: Pick<SilenceControl, 'nodes'>,
  subject: Silence['subject'],
  id: string,
): void {
  if (subject === 'node') return
  const known =
    subject === 'kind'
      ? [...FINDING_CODES, ...DETECTOR_CODES, ...systemDoctors.flatMap(({ codes }) => codes)]
      : [...new Set(nodes().map(({ cluster_id }) => cluster_id))]
  if (known.includes(id)) return
  const near = nearestName(id, known)
  const guess = near === undefined ? '' : `. Did you mean ${near}?`
  const what = subject === 'kind' ? 'kind of problem' : 'cluster'
  throw new Error(`there is no ${what} ${JSON.stringify(id)}${guess}`)
}

function unsilencedText(subject: Silence['subject'], order: Order): string {
  return `${whatOf({ ...order, subject })} is not silenced`
}

function lengthOf({ input: { minutes = MINUTES } }: Pick<Order, 'input'>): string {
  return minutesText(minutes)
}
