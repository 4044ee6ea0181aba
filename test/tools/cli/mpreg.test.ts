import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { isDecorated } from '../../../src/tools/cli/output/outcome.ts'
import { runUntilSignal } from '../../../src/tools/cli/server.ts'
import { endLeftovers, mpreg, startMpreg, startProgram } from '../../support/run-mpreg.ts'

const { version } = JSON.parse(
  readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'),
) as { version: string }
const executable = fileURLToPath(new URL('../../../bin/mpreg', import.meta.url))
const directory = mkdtempSync(join(tmpdir(), 'mpreg-cli-'))
let node: Node

beforeAll(async () => {
  node = await createNode({ monitoringEnabled: false, logLevel: 'CRITICAL' })
  node.register('add', (a: number, b: number) => a + b, { params: { a: 'float', b: 'float' } })
  node.register('boom', () => {
    throw new RangeError('too far')
  })
  node.register('gpu', () => 'ran', { resources: ['gpu-0'], version: '2.1.0' })
  node.register('forever', () => new Promise(() => {}))
  node.register('relayed', () => ({
    error: 'out of paper',
    command: 'print',
    error_type: 'OSError',
    copies: 18_446_744_073_709_551_615n,
  }))
  await node.start()
})

afterAll(async () => {
  endLeftovers()
  await node.stop()
  rmSync(directory, { recursive: true, force: true })
})

const file = (name: string, text: string): string => {
  const path = join(directory, name)
  writeFileSync(path, text)
  return path
}

it('reads the first variable of an --env-file that begins with a byte order mark', async () => {
  const file = join(directory, 'marked.env')
  writeFileSync(file, `\ufeffMPREG_URL=${node.url}\n`)
  const main = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url))
  const args = [`--env-file=${file}`, main, 'client', 'call', 'echo', '7']
  const env = { ...process.env, MPREG_URL: undefined }
  expect((await promisify(execFile)(process.execPath, args, { env })).stdout).toBe('7\n')
})

describe('a problem that blocks a command', () => {
  it('is not reported as a missing file if the settings file is unreadable', async () => {
    const circle = join(directory, 'circle.toml')
    symlinkSync(circle, circle)
    const { code, stderr } = await mpreg(['server', 'start-config', circle])
    expect({ code, stderr }).toEqual({
      code: 1,
      stderr: expect.stringMatching(/circle\.toml: cannot be read: ELOOP/),
    })
  })

  it('is reported with the options for passing a credential if the node requires one', async () => {
    const guarded = await createNode({
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
      authTokens: { ops: 'right' },
    })
    await guarded.start()
    const words = ['client', 'call', 'echo', 'hi', '--url', guarded.url]
    try {
      expect((await mpreg(words)).stdout).toContain(
        'answered 401: it requires a valid token or API key. Pass one with --token',
      )
      expect((await mpreg([...words, '--token', 'wrong'])).stdout).toContain('It rejected yours')
    } finally {
      await guarded.stop()
    }
  })
})

describe('mpreg server', () => {
  it('prints its endpoints, answers on both, and exits cleanly on SIGTERM', async () => {
    const server = startMpreg(['server', 'start'])
    const [, monitoring = ''] = await server.printed(/^MPREG_MONITORING_URL=(.*)$/m)
    const [, url = ''] = await server.printed(/^MPREG_URL=(.*)$/m)
    expect(server.stdout).toBe(
      `Server endpoint: ${url}\nMPREG_URL=${url}\nMonitoring endpoint: ${monitoring}\nMPREG_MONITORING_URL=${monitoring}\n`,
    )
    expect(url).toMatch(/^ws:\/\/127\.0\.0\.1:1\d{4}$/)
    expect(await mpreg(['monitor', 'health'], { MPREG_MONITORING_URL: monitoring })).toMatchObject({
      code: 0,
      stderr: '',
    })
    const called = await mpreg(['client', 'call', 'echo', 'hi'], { MPREG_URL: url })
    expect(called).toMatchObject({ code: 0, stdout: '"hi"\n', stderr: '' })
    server.process.kill('SIGTERM')
    expect(await server.finished).toMatchObject({ code: 0 })
  })

  it('reads settings from a file, logs at the given level, and exits cleanly on SIGINT', async () => {
    const settings = file(
      'node.toml',
      '[mpreg]\nname = "from a file"\ncluster_id = "edge"\nlog_level = "error"\nresources = "gpu"\n',
    )
    const server = startMpreg(['--verbose', 'server', 'start', settings, '--cluster-id', 'elm'])
    const [, url = ''] = await server.printed(/^MPREG_URL=(.*)$/m)
    const map = await mpreg(['client', 'call', 'cluster_map', '--url', url])
    expect(JSON.parse(map.stdout)).toMatchObject({
      cluster_id: 'elm',
      nodes: [{ resources: ['gpu'] }],
    })
    server.process.kill('SIGINT')
    const { code, stderr } = await server.finished
    expect(code).toBe(0)
    expect(stderr, 'the command line wins over the file').toContain('| DEBUG    |')
  })

  it('exits immediately on a second signal', async () => {
    const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never)
    const node = { start: async () => {}, stop: () => new Promise(() => {}) }
    const { started } = runUntilSignal(node as unknown as Node)
    const signal = process.listeners('SIGTERM').at(-1) as NodeJS.SignalsListener
    await started
    signal('SIGTERM')
    expect(exit).not.toHaveBeenCalled()
    signal('SIGTERM')
    expect(exit).toHaveBeenCalledExactlyOnceWith(1)
    exit.mockRestore()
    process.off('SIGINT', signal).off('SIGTERM', signal)
  })

  it('finishes starting before it stops if a signal arrives during startup', async () => {
    const starting = Promise.withResolvers<void>()
    const stop = vi.fn(async () => {})
    const { stopped, stopping } = runUntilSignal({
      start: () => starting.promise,
      stop,
    } as unknown as Node)
    process.listeners('SIGTERM').at(-1)?.('SIGTERM')
    expect(stopping.aborted).toBe(true)
    expect(stop).not.toHaveBeenCalled()
    starting.resolve()
    await stopped
    expect(stop).toHaveBeenCalledOnce()
  })

  it('reports unknown settings and invalid values in one line', async () => {
    const wrong = await mpreg([
      'server',
      'start-config',
      file('wrong.json', '{"log_leval":"INFO","port":"8080"}'),
    ])
    expect(wrong.code).toBe(1)
    expect(wrong.stdout).toBe('')
    expect(wrong.stderr.trim().split('\n')).toHaveLength(1)
    expect(wrong.stderr).toMatch(/^Error: .*wrong\.json.*log_leval.*log_level.*port/)
  })

  it('says in one line which port is in use', async () => {
    const { port } = new URL(node.url)
    const taken = await mpreg(['server', 'start', '--port', port])
    expect(taken).toMatchObject({ code: 1, stdout: '' })
    expect(taken.stderr.trim().split('\n').at(-1)).toMatch(new RegExp(`^Error: .*${port}`))
    expect(taken.stderr).not.toContain('    at ')
  })

  it('does not start if the given monitoring port is in use', async () => {
    const { port } = new URL(node.url)
    const taken = await mpreg(['server', 'start', '--port', '0', '--monitoring-port', port])
    expect(taken).toMatchObject({ code: 1, stdout: '' })
    expect(taken.stderr.trim().split('\n').at(-1)).toMatch(new RegExp(`^Error: .*port ${port}`))
  })

  it('says in one line why its storage cannot be opened', async () => {
    const refused = await mpreg([
      'server',
      'start',
      '--port',
      '0',
      '--persistence-mode',
      'sqlite',
      '--persistence-dir',
      executable,
    ])
    expect(refused).toMatchObject({ code: 1, stdout: '' })
    expect(refused.stderr.trim().split('\n').at(-1)).toMatch(/^Error: .*--persistence-dir/)
  })

  it.runIf(existsSync('/dev/full'))(
    'keeps running if its output cannot be written, and reports that once',
    async () => {
      const full = openSync('/dev/full', 'w')
      const server = spawn(process.execPath, [executable, 'server', 'start', '--port', '0'], {
        stdio: ['ignore', full, 'pipe'],
      })
      closeSync(full)
      let stderr = ''
      for await (const chunk of server.stderr as Readable) {
        stderr += chunk
        if (!server.killed && stderr.includes('keeps running without it: ENOSPC'))
          server.kill('SIGTERM')
      }
      if (server.exitCode === null) await once(server, 'exit')
      expect(server.exitCode).toBe(0)
      expect(stderr.match(/Standard output cannot be written/g)).toHaveLength(1)
    },
  )

  it('says in one line what is wrong with a certificate', async () => {
    const [cert, key] = [file('cert.pem', 'none'), file('key.pem', 'none')]
    const settings = file(
      'tls.json',
      JSON.stringify({ listen: ['wss://127.0.0.1:0'], tls_cert_file: cert, tls_key_file: key }),
    )
    const { code, stderr, stdout } = await mpreg(['server', 'start-config', settings])
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
    expect(stderr.trim().split('\n').at(-1)).toContain(`${cert} has no certificate in it`)
    expect(stderr).not.toContain('    at ')
  })
})

describe('mpreg', () => {
  it('prints the right text and exit code for the version, usage errors and an unreachable node', async () => {
    expect(await mpreg(['--version'])).toEqual({
      code: 0,
      stdout: `mpreg, version ${version}\n`,
      stderr: '',
    })
    const withoutUrl = await mpreg(['client', 'call', 'echo', 'hi'])
    expect(withoutUrl).toMatchObject({ code: 2, stdout: '' })
    expect(withoutUrl.stderr).toMatch(
      /^Usage: mpreg client call[\s\S]*\nError: Provide --url or set MPREG_URL: a node prints it when it starts\.\n$/,
    )
    const unreachable = await mpreg(['client', 'call', 'echo', 'hi', '--url', 'ws://127.0.0.1:9'])
    expect(unreachable.code).toBe(1)
    expect(unreachable.stdout).toMatch(
      /^Unexpected error: WebSocket connection failed: .* \(nothing listens there\)\n$/,
    )
    expect(unreachable.stderr).toBe('')
    const verbose = await mpreg(['-v', 'client', 'call', 'echo', 'hi', '--url', 'ws://127.0.0.1:9'])
    expect(verbose.stderr, 'the stack, on request').toContain('    at ')
  })

  it.each([
    [[], ''],
    [['client'], ''],
    [['frob'], "Unknown command 'frob'"],
    [
      ['call', 'add', '1'],
      "Unknown command 'call'\n(Did you mean mpreg client call or mpreg trace call?)",
    ],
    [['client', 'call'], "Missing required argument 'fun'"],
    [['server', 'start', '--nope'], "Unknown option '--nope'"],
    [
      ['server', 'start', '--log-level', 'DEBUG'],
      "Unknown option '--log-level'\nSet MPREG_LOG_LEVEL, or log_level in a settings file.",
    ],
    [
      ['server', 'start-config', '/does/not/exist.toml'],
      "Settings file '/does/not/exist.toml' does not exist.",
    ],
    [
      ['server', 'start', '--port', 'abc'],
      'Error: --port: expected an integer from 0 to 65535, got the string "abc"',
    ],
    [
      ['server', 'start', '--persistence-mode', 'postgres'],
      'Error: --persistence-postgres-url: is missing: mode "postgres" needs postgres://',
    ],
    [
      ['server', 'start', '--persistence-mode', 'sqlite', '--persistence-sqlite-filename', '../x'],
      'Error: --persistence-sqlite-filename: expected the name of a file, without a directory, got "../x"',
    ],
    [
      ['client', 'call', 'f', '--timeout', 'soon', '--url', 'ws://x'],
      'Expected a number of 0 or more.',
    ],
    [['client', 'call', 'f', '--kwarg', 'a', '--url', 'ws://x'], 'Expected name=value.'],
    [
      ['client', 'call', 'f', '--url', 'localhost:10000'],
      "'localhost:10000' is not the URL of a node",
    ],
  ])('answers %j with exit code 2 and a usage message', async (args, text) => {
    const { code, stderr, stdout } = await mpreg(args)
    expect(code).toBe(2)
    expect(text === '' ? stdout + stderr : stderr).toContain(text === '' ? 'Usage: mpreg' : text)
  })
})

describe('decorated output', () => {
  afterEach(() => vi.unstubAllEnvs())

  it('is used only on terminals, and not if NO_COLOR is set', () => {
    vi.stubEnv('NO_COLOR', '').stubEnv('TERM', 'xterm')
    expect(isDecorated({ isTTY: true })).toBe(true)
    expect(isDecorated({})).toBe(false)
    vi.stubEnv('NO_COLOR', '1')
    expect(isDecorated({ isTTY: true })).toBe(false)
  })
})

describe('mpreg client', () => {
  const client = (...args: string[]) => mpreg(['client', ...args], { MPREG_URL: node.url })

  it('prints only the result, as JSON with numbers exactly as written', async () => {
    expect(await client('call', 'echo', '{"k":[1,null]}')).toEqual({
      code: 0,
      stdout: '{\n  "k": [\n    1,\n    null\n  ]\n}\n',
      stderr: '',
    })
    expect(
      (await client('call', 'echos', '1.0', '18446744073709551615', 'plain text', '{}')).stdout,
    ).toBe('[\n  1.0,\n  18446744073709551615,\n  "plain text",\n  {}\n]\n')
  })

  it('passes on keyword arguments, resources and versions', async () => {
    expect((await client('call', 'add', '1', '--kwarg', 'b=2')).stdout).toBe('3\n')
    expect(
      (await client('call', 'gpu', '--locs', 'gpu-0', '--version-constraint', '>=2')).stdout,
    ).toBe('"ran"\n')
  })

  it('explains why a function was not found', async () => {
    const { code, stderr, stdout } = await client('call', 'gpu', '--locs', 'tpu')
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
    expect(stderr).toBe(
      `Error 1001: Command not found: gpu\n  gpu 2.1.0 on ${node.url}: does not offer the resource 'tpu'\n`,
    )
    expect((await client('call', 'queue_list')).stderr).toContain(
      "no node registers 'queue_list': declare a queue first (in a program: declareQueue), or start a node with --enable-queue",
    )
    expect((await client('call', 'ad')).stderr).toBe(
      "Error 1001: Command not found: ad\n  no node registers 'ad'; did you mean 'add'?\n",
    )
  })

  it('prints the error of a function with its code and without a stack trace', async () => {
    expect(await client('call', 'boom')).toEqual({
      code: 1,
      stdout: '',
      stderr: 'Error 1003: RPC execution failed\nRangeError: too far\n',
    })
  })

  it('treats a failure that a node relays from another node as a failure', async () => {
    const { code, stderr, stdout } = await client('call', 'relayed')
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
    expect(stderr).toMatch(/^Error 1003: RPC execution failed\n\{\n {2}"error": "out of paper",/)
    expect(stderr).toContain('"copies": 18446744073709551615\n')
  })

  it('gives up after the given timeout', async () => {
    const { code, stdout } = await client('call', 'forever', '--timeout', '0.2')
    expect({ code, stdout }).toEqual({
      code: 1,
      stdout: `Unexpected error: no answer from ${node.url} within 0.2 s\n`,
    })
  })

  it('lists peers', async () => {
    expect(await client('list-peers', '--scope', 'zone')).toEqual({
      code: 0,
      stdout: '[]\n',
      stderr: '',
    })
    expect(await client('list-peers', '--scope', 'planet')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Unsupported discovery scope: planet'),
    })
  })

  it('publishes and subscribes', async () => {
    const published = await client(
      'publish',
      'round.trip',
      '{"n":18446744073709551615}',
      '--header',
      'priority=3',
    )
    expect(published).toEqual({
      code: 0,
      stdout: '{\n  "topic": "round.trip",\n  "accepted": true\n}\n',
      stderr: '',
    })
    const subscribed = await client('subscribe', 'round.*', '--backlog', '60', '--count', '1')
    expect(subscribed).toMatchObject({ code: 0, stderr: '' })
    expect(subscribed.stdout).toMatch(
      /^\{"topic":"round\.trip","payload":\{"n":18446744073709551615\},"timestamp":.*"headers":\{"priority":3\}\}\n$/,
    )
  })

  it('says that messages of the backlog may be missing', async () => {
    for (let n = 0; n <= 1_000; n++) node.publish('capped', n)
    const { stderr } = await client('subscribe', 'capped', '--backlog', '60', '--count', '1')
    expect(stderr).toMatch(/^Messages may be missing: a node has dropped .* or age\.\n$/)
  })

  it('ends a subscription on an interrupt', async () => {
    node.publish('interrupted', 1)
    const running = startMpreg([
      'client',
      'subscribe',
      'interrupted',
      '--backlog',
      '60',
      '--url',
      node.url,
    ])
    await running.printed(/"interrupted"/)
    running.process.kill('SIGINT')
    expect(await running.finished).toMatchObject({ code: 1, stderr: 'Aborted!\n' })
  })

  it('exits quietly when the reader of its output closes the pipe', async () => {
    node.publish('unread', 1)
    const running = startMpreg([
      'client',
      'subscribe',
      'unread',
      '--backlog',
      '60',
      '--url',
      node.url,
    ])
    await running.printed(/"unread"/)
    running.process.stdout?.destroy()
    node.publish('unread', 2)
    expect(await running.finished).toMatchObject({ code: 1, stderr: '' })
  })
})

describe('npm start', () => {
  it('prints the URL of its first node, and exits cleanly if stopped in the middle of the tour', async () => {
    const folder = mkdtempSync(join(directory, 'tour-'))
    const tour = startProgram(
      fileURLToPath(new URL('../../../src/tools/cli/start.ts', import.meta.url)),
      [],
      { TMPDIR: folder },
    )
    await tour.printed(/^MPREG_URL=ws:/m)
    // One Ctrl-C can arrive twice. These signals differ, so that the kernel does not merge them.
    tour.process.kill('SIGINT')
    tour.process.kill('SIGTERM')
    expect(await tour.finished).toMatchObject({ code: 0, stderr: '' })
    expect(readdirSync(folder).filter((name) => name.startsWith('mpreg-tour-'))).toEqual([])
  })
})
