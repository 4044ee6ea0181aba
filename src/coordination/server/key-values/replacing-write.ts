/**
 * Replaces values when the table is full. The size limit counts what a write adds but not what it
 * replaces. That rule cannot be changed, because a replayed log must arrive at the same values.
 * So the old values are first deleted by a separate command in the same
 * log entry.
 */
import type { Command, CommandTo } from '../state-machine.ts'
import { type KeyValueTable, type KeyWrite, sizeOf } from './key-value-table.ts'

type Write = CommandTo<'write'>

/** Returns the id under which the outcome of the second command is recorded. */
export function valuesId(id: string): string {
  return `${id}/values`
}

/**
 * Splits a write into one command that deletes the old values and one that writes the new values.
 * @param pending The commands in the log that have not been applied yet.
 * @returns Two commands that either both succeed or both change nothing; `later` if the caller
 *   should retry once the pending commands have been applied; or undefined if there is no room.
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
      // If the first command was refused, its keys still exist, so these conditions make this one
      // fail too.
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
