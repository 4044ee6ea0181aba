/**
 * Describes operators' changes to the group and its data for the audit log. Changes made by
 * applications are not recorded.
 */
import type { ChangesOf } from '../../../cluster/contract/index.ts'
import type { COORDINATION_FUNCTIONS } from './function-names.ts'

const value =
  (done: string): ChangesOf =>
  (args) => {
    const [key] = args
    const by = String(args.at(-1) ?? '')
    if (by === '') return undefined
    return {
      what: `the shared setting ${key}`,
      done,
      by,
      refusalIn: (answer) =>
        (answer as { readonly written: boolean }).written ? undefined : 'it has been changed since',
    }
  }

export const coordinationChanges = {
  kv_delete: value('deleted'),
  kv_set: value('set'),
  lock_acquire([name, , , , , info]) {
    if (typeof info !== 'string' || info === '') return undefined
    return {
      what: `lock ${name}`,
      done: 'taken',
      by: info,
      isPending: (answer) => (answer as { readonly token: number }).token === 0,
    }
  },
  raft_hand_over: ([node]) => ({
    what: 'the lead of the coordination group',
    done: node === null ? 'handed over' : `handed over to ${node}`,
  }),
  raft_recover: ([lost]) => ({
    what: 'the coordination group',
    done: `begun again without ${(lost as readonly unknown[]).join(', ')}, which are lost`,
  }),
  raft_restore: () => ({ what: 'the shared settings', done: 'restored from a backup' }),
  raft_replace: ([node]) => ({
    what: `member ${node} of the coordination group`,
    done: 'replaced',
    isPending: (answer) => answer === false,
  }),
} satisfies Partial<Record<keyof typeof COORDINATION_FUNCTIONS, ChangesOf>>
