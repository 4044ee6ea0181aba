/**
 * The ids of queue consumers. A client puts its application name, process id and host into the id
 * with which it requests messages, as in `consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/mailer/4711@host-3`.
 * Every node and every dead letter can then name the client. Otherwise, nodes treat it like any
 * other id.
 */

/** Identifies a client process by its application name, process id and host. */
export interface ProgramName {
  readonly program: string
  readonly pid: number
  readonly host: string
}

/**
 * The `detail` with which a consumer returns a message that no handler has seen. The queue does not
 * count that delivery as an attempt.
 */
export const CONSUMER_STOPPED = 'its consumer stopped'
/** The `detail` with which a node returns the messages of a client that an operator disconnects. */
export const CONSUMER_DISCONNECTED = 'its consumer was disconnected'
/**
 * The `detail` of a delivery that got no answer, for example because its consumer crashed. It is
 * also the key under which the table of measurements counts such deliveries.
 */
export const CONSUMER_SILENT = 'nobody acknowledged it in time'

const CHARACTERS_MAX = 64
const OF_CLIENT = /^consumer_[0-9A-Z]{26}(?:\/|$)/
const WITH_PROGRAM = /^consumer_\w+\/(.{1,64})\/(\d+)@(.{1,64})$/

/** @param unique Distinguishes the consumers within one process. */
export function consumerId(unique: string, name: ProgramName | undefined): string {
  if (name === undefined) return `consumer_${unique}`
  const { host, pid, program } = name
  return `consumer_${unique}/${program.slice(0, CHARACTERS_MAX)}/${pid}@${host.slice(0, CHARACTERS_MAX)}`
}

/**
 * Returns whether the consumer is a client that extends the visibility timeout of its messages
 * while it works on them. Such a client does so at least three times per timeout.
 */
export function extendsMessages(consumer: string): boolean {
  return OF_CLIENT.test(consumer)
}

/** Formats a process identity for display, as in `mailer 4711 on host-3`. */
export function programText({ host, pid, program }: ProgramName): string {
  return `${program.slice(0, CHARACTERS_MAX)} ${pid} on ${host.slice(0, CHARACTERS_MAX)}`
}

/**
 * Extracts the process identity from a consumer id. Returns undefined if the consumer chose its own
 * id or did not identify itself.
 */
export function programIn(consumer: string): ProgramName | undefined {
  const [, program, pid, host] = WITH_PROGRAM.exec(consumer) ?? []
  if (program === undefined || host === undefined) return undefined
  return { program, pid: Number(pid), host }
}

/**
 * Returns the consumer's process as {@link programText} formats it, or null if {@link programIn}
 * finds none.
 */
export function consumerProgram(consumer: string): string | null {
  const known = programIn(consumer)
  return known === undefined ? null : programText(known)
}
