/**
 * The frames between a client and one process of a multi-process node, called a machine
 * (`--processes`). They let calls survive the loss of the process that the client is connected to.
 *
 * 1. The process marks its first response on a connection with `"machine":true`. Clients
 *    that do not know the mark ignore it and get none of these frames.
 * 2. The client sends `machine-hello` and numbers its calls from then on (`seq`). The
 *    process replies with `machine-welcome`, which contains a secret ticket.
 * 3. If the connection breaks, the client resends each unanswered call to any process of the
 *    machine as `machine-repeat`, with the ticket and the call's number.
 * 4. Before a process stops, it sends `machine-leaving`. The client holds back new requests
 *    and replies with `machine-holding`.
 */
import { quoted } from '../codec/json.ts'

export const MACHINE_HELLO = '{"role":"machine-hello"}'
export const MACHINE_LEAVING = '{"role":"machine-leaving"}'
export const MACHINE_HOLDING = '{"role":"machine-holding"}'

/**
 * The error message for a call that was running, or may have been running, in a process when that
 * process ended.
 */
export const CALL_INTERRUPTED = 'Call interrupted'
/** The error with which a node that is not part of a machine answers a `machine-repeat` frame. */
export const REPEAT_UNKNOWN = 'Invalid RPC request role: machine-repeat'

export function markedAsMachine(answer: string): string {
  return `${answer.slice(0, -1)},"machine":true}`
}

/** @param urls The node ids of the machine's processes. */
export function machineWelcome(ticket: string, urls: readonly string[]): string {
  return JSON.stringify({ role: 'machine-welcome', ticket, urls })
}

/**
 * Adds the sequence number to a request frame. Returns undefined if the frame is not a plain `rpc`
 * request, because only those can be repeated.
 */
export function numberedCall(frame: string, seq: number): string | undefined {
  return frame.startsWith('{"role":"rpc",') ? `${frame.slice(0, -1)},"seq":${seq}}` : undefined
}

/**
 * Wraps a call for resending. The frame has its own role, so that a node that does not support it
 * rejects it instead of running the call a second time.
 */
export function machineRepeat(u: string, ticket: string, seq: number, frame: string): string {
  return `{"role":"machine-repeat","u":${quoted(u)},"ticket":${quoted(ticket)},"seq":${seq},"request":${quoted(frame)}}`
}
