/**
 * Frames between a client and a process of a machine (`--processes`). They let calls outlive the
 * process that the client is connected to.
 *
 * 1. The process marks its first answer on a connection with `"machine":true`. Other clients skip
 *   the mark, and get none of these frames.
 * 2. The client sends `machine-hello`, and numbers its calls from then on (`seq`). The process
 *   answers `machine-welcome` with a secret ticket.
 * 3. If the connection breaks, the client sends each unanswered call to any process of the machine
 *   as `machine-repeat`, with ticket and number.
 * 4. Before a process stops, it sends `machine-leaving`. The client holds back new requests, and
 *   answers `machine-holding`.
 */
import { quoted } from '../codec/json.ts'

export const MACHINE_HELLO = '{"role":"machine-hello"}'
export const MACHINE_LEAVING = '{"role":"machine-leaving"}'
export const MACHINE_HOLDING = '{"role":"machine-holding"}'

/**
 * The message of the error for a call that was running in a process when it ended, or of which that
 * is not known.
 */
export const CALL_INTERRUPTED = 'Call interrupted'
/** What a node that is no process of a machine answers to a repeated call. */
export const REPEAT_UNKNOWN = 'Invalid RPC request role: machine-repeat'

export function markedAsMachine(answer: string): string {
  return `${answer.slice(0, -1)},"machine":true}`
}

/** @param urls node ids of the processes of the machine */
export function machineWelcome(ticket: string, urls: readonly string[]): string {
  return JSON.stringify({ role: 'machine-welcome', ticket, urls })
}

/** Undefined: the frame is no plain request, and can not be repeated. */
export function numberedCall(frame: string, seq: number): string | undefined {
  return frame.startsWith('{"role":"rpc",') ? `${frame.slice(0, -1)},"seq":${seq}}` : undefined
}

/** A role of its own: a node that does not know it must not run the call a second time. */
export function machineRepeat(u: string, ticket: string, seq: number, frame: string): string {
  return `{"role":"machine-repeat","u":${quoted(u)},"ticket":${quoted(ticket)},"seq":${seq},"request":${quoted(frame)}}`
}
