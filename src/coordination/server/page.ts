/**
 * The dashboard page of the coordination group. It shows how many shared settings there are, but
 * never their values.
 */
import type { SystemPage, SystemTableRow } from '../../cluster/contract/index.ts'
import type { KeyValue } from './key-values/key-value-table.ts'
import type { Lock } from './locks/locks.ts'

export const coordinationPage: SystemPage = {
  path: 'coordination',
  title: 'Coordination',
  about:
    'The nodes that agree on locks, leaders and shared settings: who leads them, who holds a lock, and who waits.',
  tables: [
    {
      type: 'coordination_members',
      title: 'Members',
      row: 'member',
      columns: {
        state: 'Who leads, from its view',
        since: 'Since when',
        term: 'It rises with every election',
        committed: 'The last entry of the log that a majority has stored',
        applied: 'The last entry that this member has applied',
      },
      none: 'No member can be reached.',
    },
    {
      type: 'locks',
      title: 'Locks',
      row: 'lock',
      columns: {
        name: 'What programs call it',
        held_by: 'Who has it',
        waiting: 'Programs that wait for it',
        next: 'Who gets it next',
        token: 'It rises with every grant',
      },
      none: 'Nobody holds a lock.',
      explain: {
        kind: 'lock',
        question: 'Who holds a lock, and who waits for it?',
        example: 'nightly',
      },
    },
    {
      type: 'shared_settings',
      title: 'Shared settings',
      row: 'group',
      columns: {
        name: 'What their keys begin with',
        keys: 'How many there are',
        characters: 'Of keys and values together',
        changed: 'The entry of the log that changed one of them last',
      },
      none: 'No setting is shared: mpreg kv set shop/limit 100 makes one.',
    },
  ],
  charts: [
    { metric: 'raft_term', title: 'Term', of: 'max' },
    { metric: 'coordination_keys', title: 'Shared settings', of: 'max' },
  ],
}

/** The maximum number of rows in one table. */
export const SHOWN_MAX = 500

export function lockRows(locks: Iterable<Lock>): SystemTableRow[] {
  const rows: SystemTableRow[] = []
  for (const { name, places } of locks) {
    if (rows.length === SHOWN_MAX) break
    const held = places.filter(({ token }) => token > 0)
    const [first] = places.filter(({ token }) => token === 0)
    rows.push({
      mark: 'ok',
      name,
      held_by: held.map(({ holder, info }) => info || holder),
      waiting: places.length - held.length,
      next: first === undefined ? null : first.info || first.holder,
      token: held.at(-1)?.token ?? null,
    })
  }
  return rows
}

/** Returns one row for each group of keys that are the same up to their first slash. */
export function settingRows(values: Iterable<KeyValue>): SystemTableRow[] {
  const groups = new Map<string, { keys: number; characters: number; changed: number }>()
  for (const { key, revision, value } of values) {
    const name = key.slice(0, key.indexOf('/') + 1) || key
    const group = groups.get(name) ?? { keys: 0, characters: 0, changed: 0 }
    groups.set(name, group)
    group.keys++
    group.characters += key.length + value.length
    group.changed = Math.max(group.changed, revision)
  }
  return [...groups]
    .sort(([, a], [, b]) => b.characters - a.characters)
    .slice(0, SHOWN_MAX)
    .map(([name, group]) => ({ name, ...group }))
}
