/**
 * Estimates the memory of plain data, for stores that have a limit in bytes. The figures are those
 * of V8 without pointer compression. A part that several values share counts for each of them.
 */

const TEXT_BYTES = 24
const NUMBER_BYTES = 16
const OBJECT_BYTES = 48
const MEMBER_BYTES = 8
/** A longer name of a member is data, so its object shares neither the name nor its shape. */
const SHARED_NAME_CHARACTERS_MAX = 24
const SHAPE_BYTES = 128
/** A text with any such character takes two bytes for each of its characters. */
const WIDE = /[\u0100-\uffff]/

/** @param value It must have no cycles, and its texts must not be views into longer ones. */
export function heldBytes(value: unknown): number {
  if (typeof value === 'string') return TEXT_BYTES + (WIDE.test(value) ? 2 : 1) * value.length
  if (typeof value === 'number') return value === (value | 0) ? 0 : NUMBER_BYTES
  if (typeof value !== 'object' || value === null) return 0
  let bytes = OBJECT_BYTES
  if (Array.isArray(value)) for (const item of value) bytes += MEMBER_BYTES + heldBytes(item)
  else
    for (const name in value) {
      bytes += MEMBER_BYTES + heldBytes(value[name as keyof object])
      if (name.length > SHARED_NAME_CHARACTERS_MAX) bytes += SHAPE_BYTES + heldBytes(name)
    }
  return bytes
}
