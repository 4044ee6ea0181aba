/**
 * Wraps the functions that people call to change something. Each call is written to the audit log
 * before it is answered, even if it is refused.
 */

import type { ChangesOf, PeoplesChange, SystemFunction } from '../../cluster/contract/index.ts'
import { type Call, type Caller, knownIdentity, safeWithArguments } from '../../core/rpc/index.ts'
import { subjects } from '../../core/telemetry/index.ts'
import type { Attempt, Audit } from './audit.ts'

/** @param changeOf Describes what a call changes. Undefined if the function changes nothing. */
export function recorded(
  fn: SystemFunction,
  changeOf: ChangesOf | undefined,
  audit: () => Audit,
  clusterId: string,
): SystemFunction {
  if (changeOf === undefined) return fn
  const { name, options } = fn
  const run = fn.run as (...args: unknown[]) => unknown
  const { withCall } = options
  const authorize = options.authorize && safeWithArguments(options.authorize)

  async function record(
    { caller }: Call,
    change: PeoplesChange,
    refusal?: string,
    nodeId?: string,
  ): Promise<void> {
    const { by, done, subject, undo, what } = change
    const where = nodeId === undefined ? '' : ` on ${nodeId}`
    await audit().record({
      actor: actorOf(caller, by),
      address: caller.remote,
      outcome: refusal === undefined ? 'done' : 'refused',
      text:
        refusal === undefined
          ? `${what} was ${done}${where}`
          : `${what} was not ${done}: ${refusal}`,
      subjects: [
        ...(subject === undefined ? [] : [subject]),
        ...(nodeId === undefined ? [] : [subjects.node(nodeId)]),
      ],
      clusterId,
      undo: (refusal === undefined ? undo : undefined) ?? null,
      ...actionOf(change, refusal !== undefined),
    })
  }

  async function runRecorded(call: Call, ...args: unknown[]): Promise<unknown> {
    const work = () => (withCall === true ? run(call, ...args) : run(...args))
    const change = changeOf?.(args, clusterId)
    if (change === undefined) return work()
    let answer: unknown
    try {
      answer = await work()
    } catch (error) {
      await record(call, change, reasonIn(error))
      throw error
    }
    if (change.isPending?.(answer) !== true) {
      const { action: _, undo: _undo, ...rest } = change
      const done = change.isUnchanged?.(answer) === true ? rest : change
      const told = { ...done, done: change.doneIn?.(answer) ?? change.done }
      await record(call, told, change.refusalIn?.(answer), change.nodeIn?.(answer))
    }
    return answer
  }

  return {
    name,
    run: runRecorded as SystemFunction['run'],
    options: {
      ...options,
      withCall: true,
      ...(authorize !== undefined && {
        async authorize(call: Call, args: readonly unknown[]) {
          const isAllowed = await authorize(call, args)
          if (!isAllowed)
            await record(call, { what: name, done: 'called' }, 'the caller may not do that')
          return isAllowed
        },
      }),
    },
  }
}

/** Returns the fields that let the recorded change be undone in the same way as an action. */
function actionOf(
  { action, subject, undo }: PeoplesChange,
  isRefused: boolean,
): Pick<Attempt, 'action' | 'target' | 'undoCall'> {
  if (action === undefined || subject === undefined || undo === undefined) return {}
  const { id, kind } = subject
  const call = { subject: kind, id, action: action.undoneBy, input: {}, command: undo }
  return {
    action: `${kind}.${action.name}`,
    target: id,
    undoCall: isRefused ? null : call,
  }
}

/**
 * An authenticated identity takes precedence over the name that a caller claims. If there is only a
 * claimed name, the record marks it as unproved.
 */
function actorOf(caller: Caller, by = ''): string {
  // The name that an application gives itself proves nothing, so it must not appear as the actor.
  const known = caller.connectionId === '' ? 'this node' : (knownIdentity(caller) ?? caller.remote)
  if (by === '' || knownIdentity(caller) !== null) return known
  if (caller.connectionId === '') return `${known} (${by})`
  return caller.isAdmin ? `admin (${by})` : `${by} (name not proved)`
}

/**
 * Returns the first line of the message. The error's class name is left out because people read
 * this text.
 */
function reasonIn(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).split('\n', 1)[0] as string
}
