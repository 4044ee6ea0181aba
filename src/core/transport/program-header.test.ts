import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { dialingProgram, programHeader } from './program-header.ts'

describe('the application name that a client sends when it connects', () => {
  it('arrives unchanged, whatever characters it contains', async () => {
    const name = fc.string({ minLength: 1, maxLength: 30, unit: 'grapheme' })
    await fc.assert(
      fc.property(name, fc.nat(), name, (program, pid, host) => {
        const headers = programHeader({ program, pid, host, release: host }, 7.5)
        fc.pre(Object.keys(headers).length > 0)
        expect(dialingProgram(headers)).toEqual({
          program,
          pid,
          host,
          release: host,
          uptimeSeconds: 7,
        })
      }),
    )
  })

  it.each([undefined, '', 'mailer', 'mailer/x@host', 'mailer/1@%E0%A4%A'])(
    'is unknown for the header %j',
    (value) => {
      const headers: Record<string, string> =
        value === undefined ? {} : { 'x-mpreg-program': value }
      expect(dialingProgram(headers)).toBeUndefined()
    },
  )
})
