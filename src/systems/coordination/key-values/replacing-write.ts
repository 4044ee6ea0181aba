/**
 * Changes of values in a group that is full. The limit counts what a write adds, and not what it
 * replaces. That rule can not change: members of earlier releases, and logs that are read again,
 * must come to the same values. So the old values are deleted by a command before, in the same
 * entry.
 */
import type { Command, CommandTo } from '../state-machine.ts'
import { type KeyValueTable, type KeyWrite, sizeOf } from './key-value-table.ts'

type Write = CommandTo<'write'>

/** Under which the outcome of the second command is known. */
export function valuesId(id: string): string {
  return `${id}/values`
}

/**
 * @param pending commands of the log that are not applied yet
 * @returns two commands, of which both succeed or both change nothing; `later`: when what is
 *   pending was applied; undefined: there is no room
 */
export function replacingWrite(
  { expected, id, writes }: Omit<Write, 'op'>,
  keyValues: KeyValueTable,
  pending: readonly Command[],
): readonly [Write, Write] | 'later' | undefined {
  const values = writes.filter(({ value }) => value !== null)
  const present = writes.filter(({ key }) => keyValues.get(key) !== undefined)
  const freed = present.reduce((sum, { key }) => sum + sizeOf(keyValues.get(key) as KeyWrite), 0)
  const room = keyValues.room + freed - sizeOfAll(values)
  if (room < 0) return undefined

  const others = pending.flatMap((command) => (command.op === 'write' ? command.writes : []))
  const isTouched = ({ key }: { readonly key: string }) => others.some((other) => other.key === key)
  if (room < sizeOfAll(others) || writes.some(isTouched) || expected.some(isTouched)) return 'later'

  return [
    {
      op: 'write',
      id: `${id}/room`,
      expected,
      writes: present.map(({ key, value }) => ({
        key,
        value: null,
        ...(value !== null && { isReplaced: true }),
      })),
    },
    {
      op: 'write',
      id: valuesId(id),
      // Where the first one was refused, its keys are still there, and so this one is, too.
      expected: [
        ...expected.filter(({ key }) => !present.some((write) => write.key === key)),
        ...present.map(({ key }) => ({ key, revision: 0 })),
      ],
      writes: values,
    },
  ]
}

function sizeOfAll(writes: readonly KeyWrite[]): number {
  return writes.reduce((sum, write) => sum + (write.value === null ? 0 : sizeOf(write)), 0)
}
