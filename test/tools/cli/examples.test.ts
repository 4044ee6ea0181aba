/** Every example that `--help` shows must run as written. */
import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { connect } from '../../../src/index.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { examples } from '../../../src/tools/cli/examples.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { lacksProgram } from '../../support/installed-programs.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

/** Commands that are skipped here because they run until stopped or have their own test. */
const ELSEWHERE =
  /^(?:audit (?:prove|check|revert)|init|server|run|demo|storage|node|raft (?:replace|recover)|token (?:create|list|revoke)|workflow (?:replay|check)|release check|debug (?!bundle)\S+)(?: |$)/
/**
 * Commands that may fail with the given message, for example because there is no alert to
 * acknowledge or no server behind a URL.
 */
const MAY_FAIL = new Map([
  ['act', /Nothing can be changed through/],
  ['job retry', /Nothing can be changed through/],
  ['job cancel', /Nothing can be changed through/],
  ['job tail', /shown only to operators/],
  ['monitor acknowledge', /alert not found/],
  ['client dns-resolve', /does not answer/],
  // The first interval of measurements may not have ended yet.
  ['work show', /No work named 'echo' was measured/],
  ['trace show', /no node that was asked knows of a call/],
  ['raft hand-over', /No member can take over/],
  ['queue discard', /queue_discard/],
  // Only a node with the setting development sends test events.
  ['event send', /Nothing can be changed/],
  // This node has cluster discovery turned off.
  ['explain cluster', /switched off/],
  // On a busy machine these findings are correct.
  ['doctor', /event_loop_stalled|cpu_starved|coordination_disk_slow/],
])

let node: Node
let folder: string

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'mpreg-examples-'))
  writeFileSync(path.join(folder, 'rules.json'), '[{"namespace":"shop"}]')
  copyFileSync(
    path.join(root, 'test/tools/simulator/scenarios/publications.txt'),
    path.join(folder, 'scenario.txt'),
  )
  // The examples refer to files in the current directory.
  process.chdir(folder)
  const [port = 0] = await freePorts(1)
  node = await createNode({
    port,
    coordinationMembers: [`ws://127.0.0.1:${port}`],
    persistenceConfig: { mode: 'sqlite', dataDir: path.join(folder, 'state') },
    logLevel: 'CRITICAL',
    release: 'shop-1',
    enableDefaultQueue: true,
    enableDefaultCache: true,
    enableProposals: true,
    enableLedger: true,
    federationConfig: { federationMode: 'permissive_bridging' },
    discoveryResolverMode: true,
    fabricLinkStateMode: 'prefer',
  })
  node.workflow(
    'document',
    (run) =>
      run.race({
        published: (branch) => branch.waitFor('publication'),
        asked: (branch) =>
          branch.answer('pages', () => 3).then(() => branch.sleep('idle', 86_400_000)),
      }),
    // One example retries the run that another has cancelled, which a cleanup would forbid.
    { queue: { unwindCancelledJobs: false } },
  )
  await node.start()
  await node.workflows.schedule('document', 'nightly', { cron: '0 2 * * *' })
  // Without the interval, the doctor would miss a consumer if the examples take over a minute.
  await node.declareQueue('exports', { consumerIntervalSeconds: 3_600 })
  await node.submit('exports', {}, { messageId: 'report-7' })
})

afterAll(async () => {
  endLeftovers()
  await node?.stop()
  process.chdir(root)
  rmSync(folder, { recursive: true, force: true })
})

/** A separator that occurs in no example. */
const END = '\u0001'

/** Splits each command line into words, as a shell does. */
function wordsOf(commands: readonly string[]): string[][] {
  const script = ['set -e', `mpreg() { printf '%s\\0' "$@" '${END}'; }`, ...commands].join('\n')
  const { status, stdout } = spawnSync('sh', ['-c', script], { encoding: 'utf8' })
  expect(status).toBe(0)
  const lines = stdout.split(`${END}\0`).slice(0, -1)
  expect(lines).toHaveLength(commands.length)
  return lines.map((line) => line.split('\0').slice(0, -1))
}

async function run(
  words: readonly string[],
): Promise<{ readonly code: number | null; readonly said: string; readonly stdout: string }> {
  const env = {
    MPREG_URL: node.url,
    MPREG_MONITORING_URL: node.monitoringUrl ?? '',
    MPREG_REGISTRY: path.join(folder, 'registry.json'),
  }
  const { code, stderr, stdout } = await mpreg(words, env)
  return { code, said: stdout + stderr, stdout }
}

const shown = [...examples].filter(([name]) => !ELSEWHERE.test(name))
const words = wordsOf(shown.map(([, example]) => example))

// The tests run in order because an example may need a queue, an entry or a file that an earlier
// example created.
describe('the command-line examples', { shuffle: false }, () => {
  it('exist for every command, and only for existing commands', async () => {
    const { stdout } = await mpreg(['completion', 'fish'])
    const places = [
      ...new Set(
        [...stdout.matchAll(/__mpreg_at " ([^"]+)"/g)].map(([, place]) => place as string),
      ),
    ]
    const commands = places.filter(
      (place) => !places.some((other) => other.startsWith(`${place} `)),
    )
    expect([...examples.keys()].sort()).toEqual(commands.sort())
    expect((await mpreg(['queue', 'send', '--help'])).stdout).toContain(
      `Example:\n  $ ${examples.get('queue send')}\n`,
    )
  })

  it('are reached from a help that shows 24 commands, and the others with --all', async () => {
    const listed = async (...words: string[]) =>
      (await mpreg(words)).stdout.match(/(?<=^ {2})[a-z][\w-]*/gm) ?? []
    const main = await listed('--help')
    expect(main).toHaveLength(24)
    expect(main).toEqual(expect.arrayContaining(['cache', 'trace', 'profile', 'what']))
    const guide = readFileSync(path.join(root, 'docs/operate/troubleshooting.md'), 'utf8')
    expect(main).toEqual(expect.arrayContaining(guide.match(/(?<=[` ]mpreg )[a-z]+/g) ?? ['none']))
    const all = await listed('--help', '--all')
    expect(all.slice(0, 24)).toEqual(main)
    expect(new Set(all)).toEqual(new Set([...examples.keys()].map((name) => name.split(' ')[0])))
    expect((await mpreg(['ledgre'])).stderr).toContain('Did you mean ledger?')
  })

  it('belong to commands that the reference also documents', () => {
    const reference = readFileSync(path.join(root, 'docs', 'reference/cli.md'), 'utf8')
    const groups = new Set([...examples.keys()].map((name) => name.split(' ', 1)[0] ?? ''))
    expect(
      [...groups].filter((name) => !new RegExp(`\`(?:mpreg )?${name}[ \`]`).test(reference)),
    ).toEqual([])
  })

  it.for(shown.map(([name], index) => [name, words[index] ?? []] as const))(
    'run as written: %s',
    async ([name, typed], { skip }) => {
      // Some examples run another program, which follows the `--`.
      if (typed.includes('--') && lacksProgram(typed[typed.indexOf('--') + 1] ?? '')) skip()
      const { code, said } = await run(typed)
      const failure = MAY_FAIL.get(name)
      if (failure !== undefined && code === 1) expect(said).toMatch(failure)
      else expect({ code, said }).toEqual({ code: 0, said })
      // A template must be filled in before it can be used.
      const template = path.join(folder, 'federation.json')
      if (name === 'config template')
        writeFileSync(template, readFileSync(template, 'utf8').replaceAll('<port>', '10000'))
    },
  )

  it('all accept --json', async () => {
    const { stdout } = await mpreg(['completion', 'fish'])
    const lines = stdout.split('\n').filter((line) => /-l '?json\b/.test(line))
    const lacking = [...examples.keys()].filter(
      (name) => !lines.some((line) => line.includes(`__mpreg_at " ${name}"`)),
    )
    expect(lacking).toEqual([])
  })

  // Some fail in this second round, because their subject is gone. That must print no text either.
  it.for(shown.map(([name], index) => [name, words[index] ?? []] as const))(
    'print only JSON with --json: %s',
    async ([, typed]) => {
      const end = typed.includes('--') ? typed.indexOf('--') : typed.length
      const { said, stdout } = await run(typed.toSpliced(end, 0, '--json'))
      expect(said).not.toContain('Unknown option')
      // A value ends at a line break that is not followed by an indented line or a closing bracket.
      for (const value of stdout.split(/\n(?![ \]}])/).filter(Boolean))
        expect(() => JSON.parse(value), value).not.toThrow()
    },
  )

  it('show the input of a completed run, and a wait for Retry-After', async () => {
    const busy = Object.assign(new Error('busy'), {
      status: 429,
      headers: { 'retry-after': '600' },
    })
    await node.workflow('quote', (run) => run.step('ask', () => 1)).ready
    await using worker = await connect({ url: node.url })
    await worker.workflow('patient', (run) => run.step('ask', () => Promise.reject(busy))).ready
    const shownRun = async (id: string, workflow = 'quote') =>
      JSON.parse((await run(['workflow', 'show', workflow, id])).stdout)
    await (await node.workflows.start('quote', { item: 7 }, { id: 'done' })).result()
    expect(await shownRun('done')).toMatchObject({ input: { item: 7 }, releases: ['shop-1'] })
    await node.workflows.start('patient', null, { id: 'busy' })
    await expect
      .poll(() => shownRun('busy', 'patient'), { timeout: 20_000 })
      .toMatchObject({ steps: [{ is_retry_after: true }] })
  })
})
