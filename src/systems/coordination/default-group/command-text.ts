/**
 * Commands as JSON. What JSON would change or lose is refused, since it would be wrong on all
 * members and for good.
 */
import { EncodingError, encodeJson } from '../../../wire/index.ts'
import { RaftCommandError } from '../errors.ts'

/** Python members close a link on which a message of more than 1 MiB comes. */
const COMMAND_BYTES_MAX = 768 * 1024

/** @throws RaftCommandError */
export function commandText(command: unknown): string {
  if (command === undefined || command === null)
    throw new RaftCommandError(`the command is ${command}, and members apply none of these`)
  let text: string
  try {
    text = encodeJson(command)
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error
    throw new RaftCommandError(`JSON can not carry the command: ${error.message}`, { cause: error })
  }
  const lost = lostIn(command, 'command')
  if (lost !== undefined) throw new RaftCommandError(`JSON can not carry the command: ${lost}`)
  const bytes = Buffer.byteLength(text)
  if (bytes > COMMAND_BYTES_MAX)
    throw new RaftCommandError(
      `the command has ${bytes} bytes, and ${COMMAND_BYTES_MAX} are the limit: store large values elsewhere`,
    )
  return text
}

/** What would become null. The value has no cycles. */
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
