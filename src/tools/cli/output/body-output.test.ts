import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { anyCharacter } from '../../../../test/support/any-character.ts'
import { bodyText, printShort } from './body-output.ts'

describe('a body in compact form', () => {
  it('has one line for scalars and one for each item of a list', () => {
    const body = {
      status: 'ok',
      a: { b: 1, c: null },
      rows: [{ id: 'x', n: { m: true } }, { id: 'y z' }],
      timestamp: 5,
    }
    expect(bodyText(JSON.stringify(body), 'compact')).toBe(
      'a.b=1 a.c=-\nrows id=x n.m=true\nrows id="y z"',
    )
  })

  it('never breaks a line, whatever characters the strings contain', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ text: fc.string({ unit: anyCharacter }) }), {
          minLength: 1,
          maxLength: 5,
        }),
        (rows) => {
          const text = bodyText(JSON.stringify({ rows }), 'compact')
          expect(text.split('\n')).toHaveLength(rows.length)
          expect([...text].every((c) => c === '\n' || c >= ' ')).toBe(true)
        },
      ),
    )
  })
})

describe('a body as JSON', () => {
  it('preserves every number exactly as received', () => {
    expect(bodyText('{"n":1.0,"big":18446744073709551615}', 'json')).toBe(
      '{\n  "n": 1.0,\n  "big": 18446744073709551615\n}',
    )
  })
})

describe('a body as a table', () => {
  it('omits the envelope fields of a response, but keeps the details of an error', () => {
    expect(bodyText('{"status":"ok","timestamp":1,"a":2}', 'table')).not.toMatch(/status|timestamp/)
    expect(bodyText('{"status":"error","message":"no"}', 'table')).toMatch(
      /status.*error[\s\S]*message.*no/,
    )
  })

  it('has a column for each field that any item has', () => {
    expect(bodyText('{"rows":[{"a":1},{"b":[1,2]}]}', 'table')).toMatch(
      /│ a +│ b +│[\s\S]*│ 1 +│ - +│[\s\S]*│ - +│ 1,2 +│/,
    )
  })
})

describe('a long body', () => {
  it('is abridged as a table, but complete on request and in machine-readable formats', () => {
    const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
    const hints = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    const body = '{"log":{"level":"INFO","known_scopes":["server","queue"]}}'
    for (const [format, isWhole] of [
      ['table', false],
      ['table', true],
      ['json', false],
      ['compact', false],
    ] as const) {
      printShort(body, format, ['log.level'], isWhole)
    }
    const isComplete = printed.mock.calls.map(([text]) => String(text).includes('queue'))
    const hintCount = hints.mock.calls.length
    vi.restoreAllMocks()
    expect(isComplete).toEqual([false, true, true, true])
    expect(hintCount).toBe(1)
  })
})
