/**
 * Returns the RPC functions with which operators inspect, back up and repair the coordination
 * group.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import { CoordinationInputError } from '../../../core/wire/index.ts'
import type { CoordinationMember } from '../coordination-member.ts'
import type { MemberReport } from '../member-report.ts'
import { declare, type FunctionContext, optional, text, timeoutOf } from './function-context.ts'

export function groupFunctions(
  context: FunctionContext,
  member: CoordinationMember,
  report: MemberReport,
): SystemFunction[] {
  return [
    declare(
      'raft_status',
      'Shows the coordination group.',
      'dict',
      {
        own: {
          type: 'bool',
          default: false,
          doc: 'only what this node knows, without what the leader adds',
        },
      },
      (_call: Call, own: boolean) => report.sharedStatus(own),
    ),
    declare(
      'raft_hand_over',
      'Lets another member lead.',
      'bool',
      { node: optional('str | None', null, 'which one; default: the most up to date') },
      (call: Call, node: string | null) => context.ask({ ask: 'hand_over', node }, timeoutOf(call)),
      context.forOperators,
    ),
    declare(
      'raft_replace',
      'Readmits a member that has lost its storage. If the result is false, this is still in progress: call it again.',
      'bool',
      { node: text('its URL') },
      async (call: Call, node: string) =>
        context.ask(
          { ask: 'replace', node, ...(await member.memberOf(node, timeoutOf(call))) },
          timeoutOf(call),
        ),
      context.forOperators,
    ),
    declare(
      'raft_recover',
      'Continues with only the member of this node, after most other members are permanently lost.',
      'bool',
      { lost: { type: 'list', doc: 'URLs of the nodes that are lost' } },
      async (_call: Call, lost: readonly unknown[]) => {
        await member.recover(lost.map(String))
        return true
      },
      context.forOperators,
    ),
    ...backupFunctions(context),
  ]
}

export function backupFunctions(context: FunctionContext): SystemFunction[] {
  return [
    declare(
      'raft_backup',
      'A part of all settings, in the order of their keys.',
      'dict',
      {
        after: { type: 'str', doc: 'last key of the part before; empty: from the beginning' },
        since: {
          type: 'int | None',
          default: null,
          doc: 'revision of the first part; the last one has what has changed since',
        },
      },
      (call: Call, after: string, since: number | null) =>
        context.ask({ ask: 'backup', after, since }, timeoutOf(call)),
      context.forOperators,
    ),
    declare(
      'raft_restore',
      'Writes the values of a backup. Revisions and tokens continue above those of the group that the backup came from.',
      'dict',
      {
        above: { type: 'int', doc: 'revision of the backup' },
        values: {
          type: 'list',
          doc: 'pairs of a key and its value as JSON text; null: delete the key',
        },
      },
      async (call: Call, above: number, values: readonly (readonly [string, string | null])[]) => {
        const writes = values.map(([key, value]) => ({
          key,
          value: value === null ? null : checkedText(key, value),
        }))
        const raised = await context.ask({ ask: 'raise', above }, timeoutOf(call))
        return writes.length === 0
          ? raised
          : context.ask(
              { ask: 'write', id: context.random.ulid(), expected: [], writes },
              timeoutOf(call),
            )
      },
      context.forOperators,
    ),
  ]
}

/**
 * Checks that a value from a backup is valid JSON.
 * @throws {CoordinationInputError} If it is not.
 */
function checkedText(key: string, value: string): string {
  try {
    JSON.parse(value)
    return value
  } catch (error) {
    throw new CoordinationInputError(
      `the backup is damaged: the value of ${key} is not valid JSON`,
      {
        cause: error,
      },
    )
  }
}
