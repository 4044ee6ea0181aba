/**
 * Encodes commands as JSON. A value that JSON would alter or drop is refused, because the wrong
 * value would be applied permanently on all members.
 */
import { EncodingError, encodeJson } from '../../../core/wire/index.ts'
import { RaftCommandError } from '../errors.ts'

/** Python members close the link when they receive a message larger than 1 MiB. */
const COMMAND_BYTES_MAX = 768 * 1024

/**
 * Encodes a command.
 * @throws {RaftCommandError} If the command is null or undefined, is too large, or cannot be
 *   represented as JSON.
 */
export function commandText(command: unknown): string {
  if (command === undefined || command === null)
    throw new RaftCommandError(`the command is ${command}, and members apply none of these`)
  let text: string
  try {
    text = encodeJson(command)
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error
    throw new RaftCommandError(`JSON cannot carry the command: ${error.message}`, { cause: error })
  }
  const lost = lostIn(command, 'command')
  if (lost !== undefined) throw new RaftCommandError(`JSON cannot carry the command: ${lost}`)
  const bytes = Buffer.byteLength(text)
  if (bytes > COMMAND_BYTES_MAX)
    throw new RaftCommandError(
      `the command has ${bytes} bytes, and the limit is ${COMMAND_BYTES_MAX}: store large values elsewhere`,
    )
  return text
}

/**
 * Describes the first part of a value that JSON would turn into null, if there is one. The value
 * must have no cycles.
 */
function lostIn(value: unknown, where: string): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : `${where} is ${value}`
  if (typeof value !== 'object' || value === null) return undefined
  const members = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
  for (const [name, member] of members) {
    const path = typeof name === 'number' ? `${where}[${name}]` : `${where}.${name}`
    const lost =
      member === undefined && Array.isArray(value) ? `${path} is undefined` : lostIn(member, path)
    if (lost !== undefined) return lost
  }
  return undefined
}
