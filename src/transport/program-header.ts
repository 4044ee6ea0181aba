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

/** Identifies a client process by its application name, process id and host. */
export interface DialingProgram {
  readonly program: string
  readonly pid: number
  readonly host: string
}

export function programHeader(
  dialing: DialingProgram | undefined,
): Readonly<Record<string, string>> {
  if (dialing === undefined) return {}
  const [program, host] = [dialing.program, dialing.host].map((name) =>
    encodeURIComponent(`${name}`.toWellFormed()),
  )
  const value = `${program}/${dialing.pid}@${host}`
  return VALUE.test(value) ? { [HEADER]: value } : {}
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
  try {
    return {
      program: decodeURIComponent(program),
      pid: Number(pid),
      host: decodeURIComponent(host),
    }
  } catch {
    return undefined
  }
}
