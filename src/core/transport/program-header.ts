/**
 * The header in which a connecting client names its application, so that operators can tell clients
 * apart. The value is not verified and is trusted for nothing else.
 */
const HEADER = 'x-mpreg-program'
/**
 * The header value has the form `mailer/4711@host-3`, with the application and host names
 * percent-encoded.
 */
const VALUE = /^([\w.~!*'()%-]{1,300})\/(\d{1,10})@([\w.~!*'()%-]{1,300})$/
/** A second header has the uptime and the release: `12/2.4.0`. */
const RUN_HEADER = 'x-mpreg-run'
const RUN_VALUE = /^(\d{1,10})\/([\w.~!*'()%-]{0,900})$/
const RELEASE_CHARACTERS_MAX = 100

/** Identifies a client process by its application name, process id and host. */
export interface DialingProgram {
  readonly program: string
  readonly pid: number
  readonly host: string
  /** The release of the application, if it names one. */
  readonly release?: string | undefined
  /** How long the process had been running when it connected. */
  readonly uptimeSeconds?: number | undefined
}

export function programHeader(
  dialing: DialingProgram | undefined,
  uptimeSeconds = 0,
): Readonly<Record<string, string>> {
  if (dialing === undefined) return {}
  const [program, host] = [dialing.program, dialing.host].map((name) =>
    encodeURIComponent(`${name}`.toWellFormed()),
  )
  const value = `${program}/${dialing.pid}@${host}`
  const release = (dialing.release ?? '').slice(0, RELEASE_CHARACTERS_MAX).toWellFormed()
  const run = `${Math.floor(uptimeSeconds)}/${encodeURIComponent(release)}`
  return VALUE.test(value) ? { [HEADER]: value, [RUN_HEADER]: run } : {}
}

/**
 * Reads the client's process identity from the headers. Returns undefined if the client did not
 * send it, as is the case over TCP and from browsers.
 */
export function dialingProgram(
  headers: Readonly<Record<string, string>>,
): DialingProgram | undefined {
  const [, program, pid, host] = VALUE.exec(headers[HEADER] ?? '') ?? []
  if (program === undefined || host === undefined) return undefined
  const [, uptime, release] = RUN_VALUE.exec(headers[RUN_HEADER] ?? '') ?? []
  try {
    return {
      program: decodeURIComponent(program),
      pid: Number(pid),
      host: decodeURIComponent(host),
      ...(release && { release: decodeURIComponent(release) }),
      ...(uptime !== undefined && { uptimeSeconds: Number(uptime) }),
    }
  } catch {
    return undefined
  }
}
