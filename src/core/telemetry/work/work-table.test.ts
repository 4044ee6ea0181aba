import { describe, expect, it } from 'vitest'
import { reachableBytes } from '../../../../test/support/reachable-bytes.ts'
import { createVirtualEnv, foldIds } from '../../base/index.ts'
import { OTHER_WORK, type WorkInterval } from '../../wire/index.ts'
import { mergeCells } from './cells.ts'
import { errorFingerprint } from './names.ts'
import { WorkTable } from './work-table.ts'

function observedTable() {
  const env = createVirtualEnv({ seed: 1 })
  const table = new WorkTable(env, () => 'api-1')
  const intervals: WorkInterval[] = []
  table.onInterval((interval) => intervals.push(interval))
  const endInterval = async (): Promise<WorkInterval> => {
    await env.advance(10_000)
    return intervals.at(-1) as WorkInterval
  }
  return { table, endInterval }
}

const NO_LABELS = {}

describe('the table of measurements', () => {
  it('lets go of the rows of names that have come and gone', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const table = new WorkTable(env, () => 'api-1')
    table.onInterval(() => {})
    const series = table.series('call')
    async function work(firstInterval: number, intervals: number): Promise<number> {
      for (let interval = firstInterval; interval < firstInterval + intervals; interval++) {
        for (let name = 0; name < 50; name++)
          series.meter(`quote-${interval}-${name}`, NO_LABELS).done(8)
        await env.advance(10_000)
      }
      return reachableBytes()
    }
    const before = await work(0, 40)
    expect((await work(40, 190)) - before).toBeLessThan(1_500_000)
    expect(series.meter('quote', NO_LABELS)).toBe(series.meter('quote', NO_LABELS))
  })

  it('reports each interval once, and keeps a meter valid after its row was idle', async () => {
    const { endInterval, table } = observedTable()
    const meter = table.meter('call', 'quote', { version: '1.0.0' })
    meter.done(8)
    meter.done(10, 6)
    meter.failed('TypeError: no price for item 17', 2)
    meter.failed('TypeError: no price for item 4711', 2)
    const { rows, start } = await endInterval()
    expect(start % 10).toBe(0)
    expect(rows).toMatchObject([
      {
        labels: { node: 'api-1', version: '1.0.0' },
        cell: { count: 4, failures: 2, total: { sum_ms: 22 }, own: { sum_ms: 16 } },
      },
    ])
    expect(Object.values(rows[0]?.cell.errors ?? {})).toEqual([
      { count: 2, example: 'TypeError: no price for item 4711' },
    ])
    for (let idle = 0; idle < 10; idle++) expect((await endInterval()).rows).toEqual([])
    meter.count()
    expect((await endInterval()).rows).toMatchObject([{ cell: { count: 1 } }])
  })

  it('keeps the failing, the slow and the busy among 10,000 names, and the exact sum', async () => {
    const { endInterval, table } = observedTable()
    const calls = table.series('call')
    for (let round = 0; round < 10; round++) calls.meter('busy', NO_LABELS).done(0)
    for (let index = 0; index < 10_000; index++) calls.meter(`f${index}`, NO_LABELS).done(1)
    calls.meter('failing', NO_LABELS).failed('boom', 0)
    calls.meter('slow', NO_LABELS).done(900)
    const { rows } = await endInterval()
    expect(rows.length).toBeLessThanOrEqual(201)
    expect(rows.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['busy', 'failing', 'slow', OTHER_WORK]),
    )
    expect(mergeCells(rows.map(({ cell }) => cell)).count).toBe(10_012)
  })

  it('folds the values of a label that has too many, without hiding other names', async () => {
    const { endInterval, table } = observedTable()
    for (let key = 0; key < 5_000; key++)
      table.meter('message', 'mails', { key: `k${key}` }).count()
    table.meter('message', 'sms').count()
    const { rows } = await endInterval()
    const mails = rows.filter(({ name }) => name === 'mails')
    expect(mails.length).toBeLessThanOrEqual(33)
    expect(mergeCells(mails.map(({ cell }) => cell)).count).toBe(5_000)
    expect(rows.filter(({ name }) => name === 'sms')).toHaveLength(1)
  })

  it('tells a late observer about earlier changes', () => {
    const { table } = observedTable()
    table.changed({ kind: 'start', summary: 'api-1 started', labels: {} })
    const seen: unknown[] = []
    table.onChange((change) => seen.push(change))
    expect(seen).toMatchObject([{ kind: 'start', labels: { node: 'api-1' } }])
  })

  it('carries any origin as plain text', () => {
    const { origins } = observedTable().table
    const labels = { program: 'a "b" \\ ü', caller: 'call:x y' }
    const { text } = origins.of(labels)
    expect(JSON.stringify(text)).toBe(`"${text}"`)
    expect({ ...origins.read(text) }).toEqual({ entry: 'api-1', ...labels })
  })
})

it.each([
  ['orders.4711.paid', 'orders.*.paid'],
  ['user:550e8400-e29b-41d4-a716-446655440000', 'user:*'],
  ['job-01J9ZQ4M8X6T2V3B5N7K9P1R3S', 'job-*'],
  ['tab123.chat', 'tab*.chat'],
  ['api.v2.s3.oauth2.created', 'api.v2.s3.oauth2.created'],
])('folds %s to %s', (name, folded) => {
  expect(foldIds(name)).toBe(folded)
})

it('tells errors apart by their status code', () => {
  expect(errorFingerprint('HTTP 503')).not.toBe(errorFingerprint('HTTP 404'))
})

it('folds the id of a tool call that has hardly any digits, but no name in camel case', () => {
  expect(foldIds('sendSMSOTPToUserByID')).toBe('sendSMSOTPToUserByID')
  expect(foldIds('tool:call_xKqPzRwmTbVnLcYhJdGsWfAe')).toBe('tool:call_*')
  expect(foldIds('search-call_Qm7ZtkWbXaoRRpLvnEyUcHdi')).toBe('search-call_*')
  for (const name of [
    'call_getCustomerAccountDetails',
    'convertHTMLToPDFFile',
    'getUserByIdOrEmail',
  ])
    expect(foldIds(name)).toBe(name)
})
