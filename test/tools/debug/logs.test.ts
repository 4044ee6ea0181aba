/**
 * Tests the log analysers on lines in the formats of both the TypeScript and the Python
 * implementation.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { flag, restOfLine, word } from '../../../src/core/telemetry/index.ts'
import { parseDiagnosticLine } from '../../../src/tools/debug/logs/diagnostic-line.ts'
import { createDialOutcomes } from '../../../src/tools/debug/logs/dial-outcomes.ts'
import { createDialPressure } from '../../../src/tools/debug/logs/dial-pressure.ts'
import { createDialSaturation } from '../../../src/tools/debug/logs/dial-saturation.ts'
import { eachLine } from '../../../src/tools/debug/logs/each-line.ts'
import { mpreg } from '../../support/run-mpreg.ts'

let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-logs-'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const HEAD = '2026-01-31 09:05:07.042 | INFO     | mpreg.server:-:0 - '

/** Each format lists its channel, its leading words, and its fields with their types. */
const formats = [
  [
    'PEER_DIAL',
    [],
    'node:word name:word outcome:word context:word peer:word dial:word fast_connect:flag targets:number failures:number',
  ],
  [
    'PEER_DIAL',
    ['loop'],
    'node:word name:word targets:number connected_ratio:number due:number selected:number interval:seconds',
  ],
  [
    'CONN',
    ['connect_start'],
    'url:word retries:number base_delay:seconds connect_timeout:seconds open_timeout:seconds',
  ],
  ['CONN', ['connect_failure'], 'url:word attempt:word timeout:seconds elapsed:seconds error:text'],
  ['PEER_DIAL_POLICY', [], 'node:word mode:word targets:number pressure:number base_delay:seconds'],
  [
    'DISCOVERY_LOOP',
    [],
    'node:word name:word targets:number node_catalog_discovered:number pending_catalog_updates:number interval:seconds',
  ],
  [
    'PEER_SNAPSHOT',
    [],
    'node:word action:word peer:word status:word age:number stale_after:number target_hint:number',
  ],
  ['CATALOG_SNAPSHOT', [], 'action:word node:word peer:word functions:number payload_bytes:number'],
  [
    'SUMMARY_INGRESS',
    [],
    'node:word action:word cluster:word scope_strict:flag capabilities:list tags:list limit:number',
  ],
  ['DISCOVERY_SUMMARY', [], 'node:word action:word topic:word matches:list'],
  [
    'GOSSIP_SCHED',
    [],
    'node:word action:word decision:flag pending:number elapsed:seconds strategy:word',
  ],
  ['RAFT', [], 'node:word action:word error:text term:number'],
] as const

const texts = fc.string({ unit: 'grapheme', maxLength: 30 })
const contents: Record<string, fc.Arbitrary<string>> = {
  word: texts.map((text) => word(text).replace(/[[\]{}=]/g, '-')),
  number: fc.nat().map(String),
  seconds: fc.nat().map((ms) => `${(ms / 1000).toFixed(3)}s`),
  flag: fc.boolean().map(flag),
  text: texts.map(restOfLine),
  list: fc.array(fc.stringMatching(/^[a-z ='"\]]{0,9}$/)).map((list) => JSON.stringify(list)),
}

describe('lines of the diagnostic channels', () => {
  it('are parsed without loss in every format, whatever the order of the fields', async () => {
    const lines = fc.constantFrom(...formats).chain(([channel, words, fields]) => {
      const kinds = fields.split(' ').map((field) => field.split(':') as [string, string])
      const free = kinds.filter(([, kind]) => kind !== 'text')
      const values = fc.tuple(...kinds.map(([, kind]) => contents[kind] as fc.Arbitrary<string>))
      return fc.record({
        channel: fc.constant(channel),
        words: fc.constant(words),
        kinds: fc.constant(kinds),
        values,
        order: fc.shuffledSubarray(free, { minLength: free.length }),
      })
    })
    await fc.assert(
      fc.property(lines, ({ channel, kinds, order, values, words }) => {
        const value = new Map(kinds.map(([name], index) => [name, values[index] as string]))
        // A free-text field comes last on its line. Only on Raft lines is it followed by the term.
        const names =
          channel === 'RAFT'
            ? kinds.map(([name]) => name)
            : [...order.map(([name]) => name), ...(value.has('error') ? ['error'] : [])]
        fc.pre(!/ term=\d+$/.test(value.get('error') ?? ''))
        const text = [
          `[DIAG_${channel}]`,
          ...words,
          ...names.map((name) => `${name}=${value.get(name)}`),
        ].join(' ')
        const found = parseDiagnosticLine(HEAD + text)
        expect(found).toMatchObject({ channel, at: '2026-01-31 09:05:07.042', words })
        expect(Object.fromEntries(found?.fields ?? [])).toEqual(
          Object.fromEntries([...value].map(([name, one]) => [name, one.trim()])),
        )
      }),
    )
  })

  it('are parsed as Python nodes write them, with spaces in names, Python lists and colours', () => {
    const line = `\u001b[31m${HEAD}[DIAG_SUMMARY_INGRESS] node=ws://a:1 name=My first node action=ingress_lookup_end urls=['ws://a:1', 'ws://b:2'] limit=None\u001b[0m`
    expect(Object.fromEntries(parseDiagnosticLine(line)?.fields ?? [])).toEqual({
      node: 'ws://a:1',
      name: 'My first node',
      action: 'ingress_lookup_end',
      urls: "['ws://a:1', 'ws://b:2']",
      limit: 'None',
    })
  })

  it('are parsed from a JSON log', () => {
    const record = {
      time: '2026-01-31T08:05:07.042Z',
      level: 'INFO',
      scope: 'server',
      message: '[DIAG_PEER_DIAL] node=ws://a:1 loop due=2',
    }
    expect(parseDiagnosticLine(JSON.stringify(record))).toMatchObject({
      at: record.time,
      words: ['loop'],
    })
  })
})

const loop = (fields: string): string =>
  `${HEAD}[DIAG_PEER_DIAL] node=ws://a:1 name=AutoDiscover-Node-1 loop targets=29 connected_ratio=0.55 discovery_ratio=0.50 pressure=0.10 desired_connected=16 exploration_slots=2 connected=16 ${fields} budget=2 not_due=0 interval=1.000s`

function reported<Report>(
  analyser: { add(line: never): void; report(): Report },
  ...lines: string[]
): Report {
  for (const line of lines) analyser.add(parseDiagnosticLine(line) as never)
  return analyser.report()
}

describe('rounds of the dial scheduler', () => {
  it('count as saturated if many peers are due, none is dialled and there are enough connections, but not if one is dialled', () => {
    const saturation = (line: string) =>
      reported(createDialSaturation({ minTargets: 20, topNodes: 10 }), line)
    expect(saturation(loop('due=9 selected=0 parallelism=2'))).toMatchObject({
      entries: 1,
      saturated_entries: 1,
      max_saturated_due: 9,
      active_entries: 0,
    })
    expect(saturation(loop('due=9 selected=1 parallelism=2'))).toMatchObject({
      entries: 1,
      saturated_entries: 0,
      active_entries: 1,
    })
  })

  it('count as starved if few of many due peers are dialled, and as constrained without parallel dials, while other rounds are ignored', () => {
    const pressure = (line: string, selection = {}) =>
      reported(
        createDialPressure({ namePrefix: 'AutoDiscover-Node-', minTargets: 10, ...selection }),
        line,
      )
    expect(pressure(loop('due=12 selected=2 parallelism=2'))).toMatchObject({
      starvation_entries_due_ge_10_selected_le_2: 1,
    })
    expect(pressure(loop('due=5 selected=1 parallelism=1'))).toMatchObject({
      constrained_entries_due_ge_5_parallelism_le_1: 1,
    })
    expect(pressure(loop('due=5 selected=1 parallelism=1'), { namePrefix: 'other' }).entries).toBe(
      0,
    )
    expect(pressure(loop('').replace(/ budget=.*/, '')).entries).toBe(0)
    expect(pressure(loop('due=5 selected=1 parallelism=1'), { minTargets: 30 }).entries).toBe(0)
  })
})

it('have their dials classified by error, and list the nodes that know the fewest peers first', () => {
  const failure = (error: string, elapsed = '0.010') =>
    `[DIAG_CONN] connect_failure url=ws://b:2 attempt=1/4 timeout=1.000s elapsed=${elapsed}s error=${error}`
  const discovery = (node: string, known: number) =>
    `[DIAG_DISCOVERY_LOOP] node=${node} name=${node} targets=3 connected_ratio=${known / 3} function_catalog_discovered=${known} node_catalog_discovered=-1 peer_directory_discovered=${known} pending_catalog_updates=0 interval=1.000s`
  const report = reported(
    createDialOutcomes(),
    failure('connect ECONNREFUSED 127.0.0.1:2'),
    failure("Multiple exceptions: [Errno 111] Connect call failed ('127.0.0.1', 2)"),
    failure('WebSocket connection timeout: ws://b:2', '1.001'),
    failure('server rejected WebSocket connection: HTTP 503'),
    failure('what is this'),
    '[DIAG_CONN] connect_success url=ws://b:2 attempt=2/4 timeout=1.000s elapsed=0.020s',
    discovery('ws://a:1', 1),
    discovery('ws://a:1', 3),
    discovery('ws://c:3', 2),
    // These lines are cut off, like the end of a log that is still being written.
    discovery('ws://c:3', 0).slice(0, -60),
    '[DIAG_CONN] connect_success url=ws://b:2 attempt=2/4 time',
  )
  expect(report).toMatchObject({
    connect_successes: 1,
    connect_failures: 5,
    failure_classes: { connect_refused: 2, timeout: 1, http_503: 1, other: 1 },
    failure_timeout_exceeded: 1,
    failure_elapsed_seconds: { p50: 0.01, max: 1.001 },
    top_failure_urls: [{ url: 'ws://b:2', failures: 5 }],
    latest_discovery_summary: { nodes: 2, min_function_catalog: 2, min_node_catalog: -1 },
  })
  expect(report.lowest_connected_nodes.map(({ node }) => node)).toEqual(['ws://c:3', 'ws://a:1'])
})

describe('a log', () => {
  it('is read line by line with any line endings and encoding, and an overlong line is truncated to save memory', async () => {
    const lines = ['first', 'größer', '', 'x'.repeat(3_000_000), 'last']
    const files = {
      'unix.log': lines.join('\n'),
      'windows.log': Buffer.from(`\ufeff${lines.join('\r\n')}\r\n`, 'utf16le'),
    }
    for (const [name, content] of Object.entries(files)) {
      const file = join(folder, name)
      writeFileSync(file, content)
      const found: string[] = []
      expect(await eachLine(file, (line) => found.push(line))).toBe(5)
      expect(found.filter((line) => line.length < 10)).toEqual(['first', 'größer', '', 'last'])
      expect(found[3]?.length).toBeLessThan(1_300_000)
    }
  })

  it.each([
    'analyze-auto-discovery-diag-log',
    'analyze-peer-dial-diag',
    'peer-dial-saturation-report',
    'pytest-log-digest',
  ])('that is missing is reported, and there is no verdict: %s', async (tool) => {
    expect(await mpreg(['debug', tool, '--log', 'none.log'])).toEqual({
      code: 2,
      stdout: '',
      stderr: 'missing_log=none.log\n',
    })
  })

  it('tells nodes without a name apart by their addresses', async () => {
    const log = join(folder, 'unnamed.log')
    const round = loop('due=2 selected=0 parallelism=2').replace(
      /name=\S+/,
      'name=NO_NAME_PROVIDED',
    )
    writeFileSync(
      log,
      [1, 2].map((port) => round.replace(/node=\S+/, `node=ws://h:${port}`)).join('\n'),
    )
    const { stdout } = await mpreg(['debug', 'analyze-peer-dial-diag', '--log', log])
    expect(stdout).toMatch(/^ {2}h:1 .*^ {2}h:2 /ms)
  })

  it.each(['analyze-peer-dial-diag', 'peer-dial-saturation-report'])(
    'is counted whatever its nodes are called, or the tool says what it left out: %s',
    async (tool) => {
      const [log, empty] = [join(folder, `${tool}.log`), join(folder, `${tool}-empty.log`)]
      const round = loop('due=2 selected=0 parallelism=2')
      writeFileSync(log, round.replace(/name=\S+/, 'name=shop').replace(/targets=\d+/, 'targets=2'))
      writeFileSync(empty, 'listening\n')
      const said = async (...words: string[]) =>
        (await mpreg(['debug', tool, '--log', ...words])).stdout
      expect(await said(log)).toMatch(/^entries=1$/m)
      expect(await said(log, '--min-targets', '3')).toContain('left out by --min-targets: 1\n')
      expect(await said(empty)).toContain('MPREG_DEBUG_PEER_DIAL=1')
    },
  )

  it('can be summarized as lines, as the verdict alone, or as a report that describes the machine', async () => {
    const log = join(folder, 'loops.log')
    writeFileSync(log, `${loop('due=9 selected=0 parallelism=2')}\n`)
    const report = (...words: string[]) =>
      mpreg(['debug', 'peer-dial-saturation-report', '--log', log, ...words])
    expect((await report()).stdout).toContain('saturated_entries=1\n')
    expect((await report('--quiet')).stdout).toBe('mean_saturated_due=9\n')
    const { stdout } = await report('--json')
    expect(JSON.parse(stdout)).toMatchObject({
      schema_version: 1,
      environment: { node_version: process.version },
      saturated_entries: 1,
    })
    expect(await report('--quiet', '--output-json', join(log, 'report.json'))).toEqual({
      code: 2,
      stdout: 'mean_saturated_due=9\n',
      stderr: expect.stringContaining(`${join(log, 'report.json')} cannot be written: `),
    })
    expect(await report('--top-nodes', 'x')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Expected a whole number.'),
    })
  })
})
