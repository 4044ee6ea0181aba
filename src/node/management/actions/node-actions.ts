/** Actions on a node as a whole. */
import { Type } from 'typebox'
import { actionsOn } from '../../../cluster/contract/index.ts'
import type { DrainState } from '../../../core/wire/index.ts'
import { RESTART_EXIT_CODE } from '../../host/index.ts'
import { linkActions } from './link-actions.ts'
import { logActions } from './log-actions.ts'
import type { NodeControl } from './node-control.ts'
import { routeActions } from './route-actions.ts'
import { checkStart, settingsActions } from './settings-actions.ts'

/** Maximum number of kinds of unfinished work listed in a preview. */
const LEFT_NAMED = 5
const RESTART_SECONDS = 30
const RESTART_SECONDS_MAX = 3_600

const action = actionsOn<NodeControl>('node')

export const nodeActions = [
  action({
    name: 'drain',
    title: 'Drain',
    description:
      'Take a running node out of service. It gets no new work, and finishes the work in progress',
    done: 'drained',
    permission: 'operate',
    command: 'mpreg node drain',
    offeredWhen: { member: 'status', values: ['healthy', 'degraded', 'critical'] },
    undoneBy: 'undrain',
    takesNodeOut: true,
    endsWithProcess: true,
    preview({ running }, { name }) {
      const { drain } = running.host
      return drain.isOn
        ? `${name} takes no work already`
        : `${name} gets no new work${endingText(drain.left())}`
    },
    run: (control, { name }) => setDrained(control, name, true),
  }),
  action({
    name: 'undrain',
    title: 'Undrain',
    description: 'Return a drained node to service. Restarting the node has the same effect',
    done: 'undrained',
    permission: 'operate',
    command: 'mpreg node undrain',
    offeredWhen: { member: 'status', values: ['drained'] },
    undoneBy: 'drain',
    endsWithProcess: true,
    preview: ({ running }, { name }) =>
      running.host.drain.isOn ? `${name} takes work again` : `${name} takes work already`,
    run: (control, { name }) => setDrained(control, name, false),
  }),
  action({
    name: 'restart',
    title: 'Restart',
    description:
      'Drain a node, end its process, and have systemd, its container engine or another supervisor start it again',
    done: 'restarted',
    permission: 'operate',
    command: 'mpreg node restart',
    offeredWhen: { member: 'status', values: ['healthy', 'degraded', 'critical', 'drained'] },
    undoneBy: 'undrain',
    takesNodeOut: true,
    endsWithProcess: true,
    input: {
      seconds: Type.Optional(
        Type.Integer({
          minimum: 0,
          maximum: RESTART_SECONDS_MAX,
          default: RESTART_SECONDS,
          description: 'How long the node may take to finish the work in progress',
        }),
      ),
    },
    preview(control, { input, isForced, name }) {
      if (!isForced) checkStart(control)
      return restartText(control, name, input.seconds)
    },
    run(control, { input: { seconds = RESTART_SECONDS }, isForced, name }) {
      if (!isForced) checkStart(control)
      const summary = restartText(control, name, seconds)
      control.restart.begin(seconds * 1000)
      return { status: 'accepted', summary, details: { node_id: control.running.nodeId } }
    },
  }),
  ...logActions,
  ...settingsActions,
  ...linkActions,
  ...routeActions,
]

function setDrained({ running }: NodeControl, name: string, isOut: boolean) {
  const { drain } = running.host
  const isChanged = drain.set(isOut)
  const state = drain.state()
  const left = state?.left.length ?? 0
  return {
    ...(!isChanged && { status: 'unchanged' as const }),
    ...(isChanged && left > 0 && { status: 'accepted' as const }),
    summary: drainText(name, isOut, !isChanged),
    details: { node_id: running.nodeId, drain: state },
  }
}

/** @throws {Error} If no supervisor is known that would restart the node. */
function restartText(
  { restart, running }: NodeControl,
  name: string,
  seconds = RESTART_SECONDS,
): string {
  if (restart.supervisor === undefined)
    throw new Error(
      'no supervisor is known that would start it again: restart it on its machine, or set supervised = true if it has one',
    )
  const ending = endingText(running.host.drain.left())
  return `${name} gets no new work${ending}. Within ${seconds} s it ends with exit code ${RESTART_EXIT_CODE}, and ${restart.supervisor} starts it again if its restart policy says so`
}

function endingText(left: DrainState['left']): string {
  if (left.length === 0) return ''
  const named = left.slice(0, LEFT_NAMED).map(({ count, what }) => `${count} ${what}`)
  if (left.length > LEFT_NAMED) named.push('and others')
  return `, and ends what it has: ${named.join(', ')}`
}

/** Returns the summary of a drain or undrain for the audit log. */
function drainText(name: string, isOut: boolean, isUnchanged: boolean): string {
  const text = isOut ? `${name} was taken out of service` : `${name} takes work again`
  return isUnchanged ? `${text}, as before` : text
}
