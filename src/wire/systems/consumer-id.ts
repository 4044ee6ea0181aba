/**
 * Names of queue consumers. A client puts its program, process and machine into the id under which
 * it asks for messages, so that every node and every dead letter can name it:
 * `consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/mailer/4711@host-3`. To nodes it is an id like any other.
 */

/** A running program, as its machine knows it. */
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

const CHARACTERS_MAX = 64
const OF_CLIENT = /^consumer_[0-9A-Z]{26}(?:\/|$)/
const WITH_PROGRAM = /^consumer_\w+\/(.+)\/(\d+)@(.+)$/

/** @param unique tells apart consumers of one program */
export function consumerId(unique: string, name: ProgramName | undefined): string {
  if (name === undefined) return `consumer_${unique}`
  const { host, pid, program } = name
  return `consumer_${unique}/${program.slice(0, CHARACTERS_MAX)}/${pid}@${host.slice(0, CHARACTERS_MAX)}`
}

/**
 * Whether it is a client that extends the time of its messages while it works, three times in each
 * visibility timeout.
 */
export function extendsMessages(consumer: string): boolean {
  return OF_CLIENT.test(consumer)
}

/** `mailer 4711 on host-3` */
export function programText({ host, pid, program }: ProgramName): string {
  return `${program.slice(0, CHARACTERS_MAX)} ${pid} on ${host.slice(0, CHARACTERS_MAX)}`
}

/** Undefined: the consumer has chosen its id, or did not say what it is. */
export function programIn(consumer: string): ProgramName | undefined {
  const [, program, pid, host] = WITH_PROGRAM.exec(consumer) ?? []
  if (program === undefined || host === undefined) return undefined
  return { program, pid: Number(pid), host }
}

/** As {@link programText}; null where {@link programIn} finds none. */
export function consumerProgram(consumer: string): string | null {
  const known = programIn(consumer)
  return known === undefined ? null : programText(known)
}
