/** Tests `mpreg console` with scripts against real nodes, and interactively at a terminal. */
import { spawn } from 'node:child_process'
import { PassThrough } from 'node:stream'
import { text as textOf } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import { sharedCounter } from '../../../examples/shared-counter.ts'
import { Console } from '../../../src/tools/cli/console/console.ts'
import { converse } from '../../../src/tools/cli/console/prompt.ts'
import { MonitorClient } from '../../../src/tools/cli/monitoring/client.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
const READ_TOKEN = 'to-look-only'

let oak: MonitoredNode

beforeAll(async () => {
  const settings = {
    name: 'oak',
    mgmtEnabled: true,
    monitoringToken: TOKEN,
    monitoringReadToken: READ_TOKEN,
    enableDefaultQueue: true,
  }
  oak = await startMonitored(settings, () => {}, { systems: [sharedCounter] })
  await oak.node.declareQueue('mails')
  return () => oak.stop()
})

const run = (commands: string, ...args: readonly string[]) =>
  mpreg(['console', '--url', oak.url, '-c', commands, ...args], { MPREG_MONITORING_TOKEN: TOKEN })

/** Parses a response and removes the fields that differ in every response. */
function factsIn(text: string): object {
  const { observed_at: _at, request_id: _id, ...facts } = JSON.parse(text)
  return facts
}

describe('a script', () => {
  it.each([
    ['show health unhealthy', '/mgmt/v1/health?only=unhealthy'],
    ['sh whoami', '/mgmt/v1/whoami'],
    ['show catalog queues name mail', '/mgmt/v1/catalog?type=queues&name=mail'],
    ['explain health node oak', '/mgmt/v1/health?node_id=oak'],
    ['show routes | json', '/mgmt/v1/routes'],
    ['show running-config oak', '/mgmt/v1/nodes/oak/settings'],
  ])('gets the same facts as the HTTP API: %s', async (command, path) => {
    const headers = { Authorization: `Bearer ${TOKEN}` }
    // On a busy machine, the health of the node can change between the two requests.
    await vi.waitFor(
      async () => {
        const { code, stdout } = await run(command, '--format', 'json')
        expect({ code, facts: factsIn(stdout) }).toEqual({
          code: 0,
          facts: factsIn(await (await oak.get(path, { headers })).text()),
        })
      },
      { timeout: 60_000 },
    )
  })

  it('makes a change, prints its audit record, and undoes it with "no"', async () => {
    const isPaused = async () =>
      (await run('show catalog queues name mails', '--format', 'json')).stdout.includes(
        '"paused": true',
      )
    const paused = await run('config queue mails pause reason="disk replaced"')
    expect(paused).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^queue mails was paused\.\nRecord: \w{26}\nTo undo it: config queue \S+\/mails resume\n$/,
      ),
    })
    expect(await isPaused()).toBe(true)
    expect(await run('no config queue mails pause')).toMatchObject({ code: 0 })
    expect(await isPaused()).toBe(false)
    const again = await run('config queue mails pause')
    const [, record] = /Record: (\w+)/.exec(again.stdout) ?? []
    expect(await run(`config revert ${record}`)).toMatchObject({ code: 0 })
    expect(await isPaused()).toBe(false)
    expect((await run('show audit last 2')).stdout).toMatch(
      /mails was resumed[\s\S]*mails was paused/,
    )
    for (const [state, drained] of [
      ['on', true],
      ['off', false],
    ] as const) {
      // The node is the only one in its cluster, so draining it requires `force`.
      expect(await run(`config node oak drain ${state} force=true`)).toMatchObject({ code: 0 })
      const { stdout } = await run('show node oak', '--format', 'json')
      expect(JSON.parse(stdout).node.drain !== null).toBe(drained)
    }
  })

  it('turns on debug logging for a component for a limited time', async () => {
    const on = await run('debug fabric.gossip on; show queue mails | json')
    expect(on).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/oak logs .*fabric\.gossip/),
    })
    expect((await oak.json('/log')).body.log.debug_scopes).toEqual(['fabric.gossip'])
    expect(await run('debug fabric.gossip off')).toMatchObject({ code: 0 })
    expect((await oak.json('/log')).body.log.debug_scopes).toEqual([])
  })

  it('supports the views, explanations and operator actions of a custom system', async () => {
    oak.node.system(sharedCounter)?.add('visits', 3)
    expect((await run('show catalog counters; explain counter visits')).stdout).toMatch(
      /visits.* 3 [\s\S]*counter visits/,
    )
    expect((await run('config counter ?')).stdout).toContain('visits')
    expect(await run('config counter visits reset --yes')).toMatchObject({ code: 0 })
    expect(oak.node.system(sharedCounter)?.value('visits')).toBe(0)
  })

  it('makes no irreversible change without --yes', async () => {
    expect(await run('config queue mails purge')).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/Nothing was changed yet.*--yes/),
    })
    expect(await run('config queue mails purge --dry-run')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('Nothing was changed.'),
    })
    expect(await run('config queue mails purge --yes')).toMatchObject({ code: 0 })
  })

  it('stops at the first command that fails, and reports the cause in its exit code', async () => {
    const [port] = await freePorts(1)
    const nobody = ['--url', `http://127.0.0.1:${port}`]
    const codeOf = async (commands: string, ...args: readonly string[]) =>
      (await run(commands, ...args)).code
    expect(await codeOf('show nodes; show version')).toBe(0)
    expect(await codeOf('explain health; show node nobody')).toBe(1)
    expect(await codeOf('show everything; show node nobody')).toBe(2)
    expect(await codeOf('show nodes', ...nobody)).toBe(4)
    expect((await run('ping nobody; show version')).stdout).toBe('')
  })

  it('cannot change anything with a read-only token, and the attempt appears in the audit log', async () => {
    const reader = await mpreg(['console', '--url', oak.url, '-c', 'config node oak drain on'], {
      MPREG_MONITORING_TOKEN: READ_TOKEN,
    })
    expect(reader).toMatchObject({ code: 3, stderr: expect.stringContaining('operate') })
    const { stdout } = await run('show audit outcome refused', '--format', 'json')
    expect(JSON.parse(stdout).records[0]).toMatchObject({
      action: 'node.drain',
      outcome: 'refused',
    })
  })

  it('filters and counts lines', async () => {
    expect((await run('show catalog queues | include "name=mails"')).stdout).toMatch(
      /^queues name=mails [^\n]+\n$/,
    )
    expect((await run('show nodes | exclude oak | count')).stdout).toBe('0\n')
    expect(await run('show nodes | include (')).toMatchObject({ code: 2 })
  })

  it('accepts abbreviated words, but not abbreviated actions', async () => {
    expect((await run('sh ver | c')).stdout).toBe('1\n')
    expect(await run('config queue mails pau')).toMatchObject({ code: 2 })
  })

  it('lists the words that can follow, and suggests corrections', async () => {
    expect((await run('show h?')).stdout).toMatch(/^ {2}health /)
    expect((await run('config node oak log ?')).stdout).toMatch(/minutes= +How long/)
    expect((await run('show heatlh')).stderr).toContain("Did you mean 'health'?")
    expect((await run('show c')).stderr).toMatch(/catalog, consensus, .*type more of it/)
    expect((await run('show node')).stderr).toContain('a node')
  })

  it('can also be read from standard input, and may contain comments', async () => {
    const console = spawn(
      process.execPath,
      [fileURLToPath(new URL('../../../bin/mpreg', import.meta.url)), 'console', '--url', oak.url],
      { stdio: ['pipe', 'pipe', 'pipe'] },
    )
    const ended = new Promise((resolve) => console.on('close', resolve))
    const printed = textOf(console.stdout)
    console.stdin.end('# who is there\nshow nodes | count\n\nshow nothing\nshow nodes | count\n')
    expect([await ended, await printed]).toEqual([2, '1\n'])
  })
})

describe('at a terminal', () => {
  /** Simulates a user who types at the console and waits for its output. */
  function sitDown(answer: boolean) {
    const [input, output] = [new PassThrough(), new PassThrough()]
    const asked: string[] = []
    let shown = ''
    const watchers = new Set<() => void>()
    output.setEncoding('utf8').on('data', (text: string) => {
      shown += text
      for (const watcher of watchers) watcher()
    })
    const console = new Console({
      client: new MonitorClient({ url: oak.url, token: TOKEN, timeoutMs: 30_000 }),
      format: 'table',
      mode: 'exec',
      isSure: false,
      write: (text) => output.write(text),
      confirm: async (question) => {
        asked.push(question)
        return answer
      },
    })
    return {
      asked,
      ended: converse(console, { input, output }),
      /** Types the keys, and waits until the new output of the console matches `expected`. */
      async type(keys: string, expected: RegExp): Promise<string> {
        shown = ''
        input.write(keys)
        return new Promise((resolve) => {
          const watcher = () => {
            if (!expected.test(shown)) return
            watchers.delete(watcher)
            resolve(shown)
          }
          watchers.add(watcher)
          watcher()
        })
      },
    }
  }

  const [CTRL_C, CTRL_D, UP, TAB] = ['\x03', '\x04', '\x1b[A', '\t']

  it('completes keywords and live names, offers help at any point, and keeps a history', async () => {
    const person = sitDown(true)
    await person.type('sho', /sho/)
    await person.type(TAB, /w /)
    await person.type('node o', /o$/)
    await person.type(TAB, /ak /)
    await person.type(CTRL_C, /mpreg> /)
    const help = await person.type('show queue ?', /mails[\s\S]*mpreg> /)
    expect(help).toMatch(/\/mails/)
    await person.type('\x15ping oak\r', /oak answers, after [\s\S]*mpreg> /)
    await person.type(`${UP}\r`, /oak answers, after [\s\S]*mpreg> /)
    await person.type(CTRL_D, /\n$/)
    expect(await person.ended).toBe(0)
  })

  it('interrupts a command on Ctrl-C, and keeps running', async () => {
    const client = new MonitorClient({ url: oak.url, token: TOKEN, timeoutMs: 30_000 })
    const lines: string[] = []
    const console = new Console({
      ...{ client, format: 'table', mode: 'exec', isSure: false },
      write: (text) => {
        lines.push(text)
        interrupt.abort()
      },
    })
    const interrupt = new AbortController()
    await run('debug queue off')
    expect(await console.run('audit tail last 600', interrupt.signal)).toBe(1)
    expect(lines.length).toBeGreaterThan(0)
    expect(await console.run('show version')).toBe(0)
  })

  it('has modes with their own prompts, and asks for confirmation before a change', async () => {
    const person = sitDown(false)
    await person.type('configure\r', /mpreg\(config\)# /)
    await person.type('queue mails pause\r', /mpreg\(config\)# /)
    expect(person.asked).toEqual([expect.stringContaining('mails')])
    await person.type('diagnose\r', /mpreg\(diag\)% /)
    await person.type('peer oak\r', /peer oak[\s\S]*mpreg\(diag\)% /)
    await person.type('end\r', /mpreg> /)
    await person.type('exit\r', /exit/)
    expect(await person.ended).toBe(0)
  })
})
