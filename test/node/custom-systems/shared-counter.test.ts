import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { type Counters, sharedCounter } from '../../../examples/shared-counter.ts'
import { root } from '../../../scripts/bootstrap.mjs'
import { factsOf, type SystemDoctor, subjects } from '../../../src/core/telemetry/index.ts'
import { createNode } from '../../../src/index.ts'
import { diagnose } from '../../../src/observe/diagnosis/doctor/diagnose.ts'
import { waitUntil } from '../../../src/testing.ts'
import { type ConnectionFlags, connecting, withClient } from '../../../src/tools/cli/client.ts'
import { type TopCommand, topCommands } from '../../../src/tools/cli/commands.ts'
import { openSession } from '../../core/interop/wire-session.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg, startProgram } from '../../support/run-mpreg.ts'

interface CounterFacts {
  readonly counters?: readonly { readonly name: string; readonly count: number }[]
}

/** Finds counters that have reached a million. */
const counterDoctor: SystemDoctor<CounterFacts> = {
  codes: ['counter_high'],
  facts: factsOf.record<CounterFacts>({
    counters: factsOf.optional(
      factsOf.listOf(factsOf.record({ name: factsOf.text, count: factsOf.number })),
    ),
  }),
  examine: ({ nodes }) =>
    nodes.flatMap(({ counters = [], node_id: node }) =>
      counters
        .filter(({ count }) => count >= 1_000_000)
        .map(({ count, name: subject }) => ({
          severity: 'warning' as const,
          code: 'counter_high',
          node,
          subject,
          summary: `Counter '${subject}' of node ${node} has reached ${count}.`,
          subjects: [subjects.node(node)],
          evidence: [],
          remedy: 'Begin another counter.',
          command: '',
        })),
    ),
}

const counterCommand: TopCommand = {
  name: 'counter',
  summary: 'Count together.',
  async declare(counter) {
    connecting(counter.command('add'))
      .argument('<name>')
      .action((name: string, flags: ConnectionFlags) =>
        withClient(
          flags,
          async (client) =>
            void process.stdout.write(`${await client.call('counter_add', name)}\n`),
        ),
      )
  },
}

// The tests run in order because the later ones inspect what the first one counts.
describe('a custom system', { shuffle: false }, () => {
  let a: MonitoredNode
  let b: MonitoredNode
  const counters = ({ node }: MonitoredNode) => node.system(sharedCounter) as Counters

  const directory = mkdtempSync(join(tmpdir(), 'mpreg-counter-'))
  const lines: string[] = []
  const logSink = (line: string) => lines.push(line)

  beforeAll(async () => {
    a = await startMonitored({ name: 'a', logDebugScopes: ['counter'] }, () => {}, {
      systems: [sharedCounter],
      logSink,
    })
    b = await startMonitored({ name: 'b', peers: [a.node.url] }, () => {}, {
      systems: [sharedCounter],
    })
  })
  afterAll(async () => {
    endLeftovers()
    await Promise.all([a, b].map((each) => each?.stop()))
    rmSync(directory, { recursive: true })
  })

  it('provides its API, a function and a frame role, and shares its counts through the catalog', async () => {
    counters(a).add('visits')
    expect(await b.node.call('counter_add', 'visits', 2)).toBeGreaterThanOrEqual(2)
    const session = await openSession(b.node.url)
    session.send('{"role":"counter-add","name":"visits","u":"one"}')
    expect(JSON.parse(await session.next())).toMatchObject({ role: 'counter', u: 'one' })
    await session.close()
    await waitUntil('both know the sum', () =>
      [a, b].every((each) => counters(each).value('visits') === 4),
    )
  })

  it('runs as an example that prints the combined count of two nodes', async () => {
    const example = join(root, 'examples', 'shared-counter.ts')
    const { code, stderr, stdout } = await startProgram(example).finished
    expect({ code, stderr, stdout }).toEqual({
      code: 0,
      stderr: '',
      stdout: 'visits at both nodes: 5\n',
    })
  })

  it('has its own log scope and metric, and is listed among the systems of the node', async () => {
    expect(lines.join('\n')).toMatch(/mpreg\.counter:.* counted name=visits by=1/)
    expect((await a.json('/log')).body.log).toMatchObject({
      known_scopes: expect.arrayContaining(['counter']),
      warnings: [],
    })
    expect(await (await b.get('/metrics/prometheus')).text()).toContain(
      'mpreg_shared_counter{counter="visits"} 3',
    )
    const { systems } = (await a.json('/systems')).body
    expect(systems).toContainEqual({
      name: 'counter',
      enabled: true,
      health: null,
      explains: sharedCounter.explains,
    })
    expect((await a.json('/systems/counter')).body).toMatchObject({
      system: { name: 'counter' },
      snapshot: { counts: { visits: 1 } },
    })
    expect(await a.json('/systems/nobody')).toMatchObject({
      status: 404,
      body: { valid: expect.arrayContaining(['counter', 'queue']) },
    })
  })

  it('has a dashboard page with the counters of all nodes', async () => {
    const { systems } = (await a.json('/mgmt/v1/systems')).body
    expect(systems).toContainEqual(
      expect.objectContaining({ name: 'counter', path: 'counters', in_use: true }),
    )
    const rows = await waitUntil('both have answered', async () => {
      const { counters: listed } = (await a.json('/mgmt/v1/catalog?type=counters')).body
      return listed.length === 2 && listed
    })
    expect(new Map(rows.map((row: Record<string, string>) => [row.node_id, row.count]))).toEqual(
      new Map([
        [a.node.url, 1],
        [b.node.url, 3],
      ]),
    )
  })

  it('can be explained on the command line, which learns about it from the node', async () => {
    const { code, stdout } = await mpreg(['explain', 'counter', 'visits', '--url', a.url])
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining('counter visits: counted\n4 on all nodes together'),
    ])
    const unknown = await mpreg(['explain', 'conter', 'visits', '--url', a.url])
    expect([unknown.code, unknown.stderr]).toEqual([
      2,
      expect.stringContaining("Did you mean 'counter'?"),
    ])
    const { stderr } = await mpreg(['explain', 'workflow', 'permit', '--url', a.url])
    expect(stderr).toMatch(/^Usage: mpreg explain \[options\].*mpreg investigate permit\n$/s)
  })

  it('restores its counts after its node restarts', async () => {
    const persistenceConfig = { mode: 'sqlite', dataDir: directory } as const
    const run = async (visits: number) => {
      const { node, stop } = await startMonitored({ name: 'c', persistenceConfig }, () => {}, {
        systems: [sharedCounter],
      })
      const value = node.system(sharedCounter)?.add('visits', visits)
      await stop()
      return value
    }
    expect([await run(2), await run(3)]).toEqual([2, 5])
  })

  it('is checked by a custom doctor rule', () => {
    counters(b).add('clicks', 1_000_000)
    const findings = diagnose([a.node.diagnosis(), b.node.diagnosis()], [], {}, [counterDoctor])
    const found = findings.filter(({ code }) => code === 'counter_high')
    expect(found.map(({ node, subject }) => [node, subject])).toEqual([[b.node.url, 'clicks']])
  })

  it('appears in the activity and charts of nodes, and among the problems of the fabric', async () => {
    const judgedCounter = { ...sharedCounter, doctor: counterDoctor }
    const judged = await startMonitored({ name: 'd' }, () => {}, { systems: [judgedCounter] })
    judged.node.system(judgedCounter)?.add('steps', 1_000_000)
    const ask = async (where: string) => (await judged.json(`/mgmt/v1${where}`)).body
    const id = encodeURIComponent(judged.node.url)
    const work = { kind: 'counter', name: 'steps', others_count: 0 }
    const { node } = await waitUntil('it is announced', async () => {
      const found = await ask(`/nodes/${id}`)
      return found.node.work.length > 0 && found
    })
    expect(node).toMatchObject({ metrics: ['counter.shared_counter'], work: [work] })
    const { problems } = await waitUntil('the node has looked for problems', async () => {
      const found = await ask('/problems')
      return found.problems.length > 0 && found
    })
    expect(problems).toMatchObject([{ code: 'counter_high', severity: 'warning' }])
    const { series } = await waitUntil('its charts have begun', async () => {
      const { timeline } = await ask(
        `/metrics/timeline?scope=node:${id}&metric=counter.shared_counter&last=60`,
      )
      return timeline.series['counter.shared_counter'].includes(1_000_000) && timeline
    })
    expect(Object.keys(series)).toEqual(['counter.shared_counter'])
    await judged.stop()
  })

  it('supports operator actions just by declaring them', async () => {
    const settings = { name: 'e', mgmtEnabled: true, monitoringToken: 'operators-only' }
    const managed = await startMonitored(settings, () => {}, { systems: [sharedCounter] })
    counters(managed).add('steps', 7)
    const headers = { Authorization: 'Bearer operators-only' }
    const act = async (body: object) =>
      (
        await managed.json('/mgmt/v1/counter/steps/reset', {
          method: 'POST',
          headers,
          body: JSON.stringify(body),
        })
      ).body
    expect((await act({})).error.message).toContain('steps goes from 7 to 0')
    expect(await act({ confirm: 'steps' })).toMatchObject({ summary: 'counter steps was reset' })
    expect(counters(managed).value('steps')).toBe(0)
    await managed.stop()
  })

  it('gets a CLI command once that is added to the command table', async () => {
    const table = [...topCommands, counterCommand]
    const program = new Command('mpreg')
    const whole = () => Promise.resolve(program)
    const context = { program, version: '', words: [], whole, withCommand: whole }
    for (const { declare, name } of table.filter((command) => command === counterCommand))
      await declare(program.command(name), context)
    const written = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
    await program.parseAsync(['counter', 'add', 'likes', '--url', a.node.url], { from: 'user' })
    expect(written.mock.calls.map(([text]) => text)).toContain('1\n')
    written.mockRestore()
  })

  it.each([
    [
      'the name of another system',
      { ...sharedCounter, name: 'queue' },
      /two systems called 'queue'/,
    ],
    [
      'a kind that is explained already',
      { ...sharedCounter, explains: [{ kind: 'peer', subject: '', summary: '' }] },
      /'peer' is explained/,
    ],
    [
      'an action that there is already',
      { ...sharedCounter, actions: [{ subject: 'queue', name: 'purge' } as never] },
      /'queue purge' is an action of another part/,
    ],
    ['no way to create it', { name: 'lazy' } as never, /needs a name .* and a function create/],
  ])('is rejected if it has %s', async (_what, definition, message) => {
    await expect(createNode({}, { systems: [definition] })).rejects.toThrow(message)
  })
})
