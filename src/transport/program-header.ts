/**
 * A client that connects says which program it belongs to, so that operators know whom they see.
 * Nobody believes it for more than that.
 */
const HEADER = 'x-mpreg-program'
/** Program and host in the encoding of URLs: `mailer/4711@host-3`. */
const VALUE = /^([\w.~!*'()%-]{1,300})\/(\d{1,10})@([\w.~!*'()%-]{1,300})$/

/** A running program, as its machine knows it. */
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

/** Undefined: it did not say, as over TCP and from browsers. */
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
