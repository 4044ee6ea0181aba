import { once } from 'node:events'
import { existsSync, renameSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, connectCluster, ResultUnknownError } from '../../../src/client-node.ts'
import { machineRepeat } from '../../../src/core/wire/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { mpreg, startMpreg } from '../../support/run-mpreg.ts'
import { killUnderLoad } from './killed-process.ts'
import { Load } from './load.ts'
import { isAlive, machineFolder, RunningMachine } from './running-machine.ts'

/** Repeats a step until it is stopped, and collects what fails. */
function repeat(step: () => Promise<unknown>) {
  const failures: unknown[] = []
  let isStopped = false
  const done = (async () => {
    while (!isStopped) await step().catch((error) => failures.push(error))
  })()
  return async () => {
    isStopped = true
    await done
    return failures
  }
}

describe('the processes of a machine', () => {
  it('share the connections of the node and of the web server', async () => {
    const machine = await new RunningMachine().served(2)

    for (const url of [machine.url, `ws://127.0.0.1:${machine.webPort}/mpreg`]) {
      const pids = new Set<unknown>()
      while (pids.size < 2) {
        await using client = await connect({ url })
        pids.add(await client.call('pid'))
      }
      expect(pids).toEqual(new Set(machine.pids))
    }
  })

  it('run the calls of one connection together, each under the identity of its caller', async () => {
    const machine = await new RunningMachine({
      authTokens: { pages: 'p' },
      peerAuthTokens: { nodes: 'n' },
      peerAuthToken: 'n',
    }).served(2)
    await using client = await connect({ url: machine.url, authToken: 'p' })
    const seen = new Map<number, string>()

    while (seen.size < 2) {
      const answers = await Promise.all(Array.from({ length: 20 }, () => client.call('whoami')))
      for (const { name, pid } of answers as { name: string; pid: number }[]) seen.set(pid, name)
    }

    expect([...seen.values()]).toEqual(['pages', 'pages'])
  })

  it('answer calls that are waiting on another process before a closing web server disconnects a browser', async () => {
    const machine = await new RunningMachine().served(2)
    await using page = await connect({ url: `ws://127.0.0.1:${machine.webPort}/mpreg` })
    const work = (count: number) =>
      Promise.all(Array.from({ length: count }, (_, id) => page.call('work', id)))
    // These calls teach the process what the function costs.
    await work(50)

    const [answers] = await Promise.all([work(400), page.call('closeWeb')])

    expect(answers).toHaveLength(400)
    expect(machine.ran).toHaveLength(450)
  })

  it('share dashboard sign-ins and sign-outs on the web server', async () => {
    const machine = await new RunningMachine({ monitoringToken: 'secret' }).served(2)
    const api = `http://127.0.0.1:${machine.webPort}/admin/mgmt/v1`
    const json = { 'content-type': 'application/json' }
    const body = JSON.stringify({ token: 'secret' })
    const signedIn = await fetch(`${api}/session`, { method: 'POST', headers: json, body })
    const cookie = signedIn.headers.get('set-cookie')?.split(';')[0] ?? ''
    const { csrf_token: csrf } = (await signedIn.json()) as { csrf_token: string }
    const whoami = () => fetch(`${api}/whoami`, { headers: { cookie, connection: 'close' } })
    const nodes = new Set<string>()

    while (nodes.size < 2) {
      const answer = await whoami()
      expect(answer.status).toBe(200)
      nodes.add(((await answer.json()) as { node: { node_id: string } }).node.node_id)
    }
    await fetch(`${api}/session`, { method: 'DELETE', headers: { cookie, 'x-csrf-token': csrf } })

    for (let i = 0; i < 4; i++) expect((await whoami()).status).toBe(401)
  })

  it('send each message of a schedule once', async () => {
    const folder = machineFolder()
    const machine = new RunningMachine({ enableDefaultQueue: true }, 2, folder)
    machine.write('cron', '* * * * * *')
    await machine.served(2)
    const due = () => machine.command.stdout.match(/^due .*/gm) ?? []
    const before = due().length

    await expect.poll(() => due().length).toBeGreaterThan(before + 3)

    expect(due()).toEqual([...new Set(due())])
  })

  it('exit when their supervisor is killed', async () => {
    const machine = await new RunningMachine().served(2)

    machine.command.process.kill('SIGKILL')

    const { stdout } = await machine.command.finished
    expect(stdout.match(/^cleaned up/gm)).toHaveLength(2)
    await expect.poll(() => machine.pids.filter(isAlive)).toEqual([])
  })

  it('shut down cleanly when each receives the signal, as from a terminal', async () => {
    const machine = await new RunningMachine().served(2)

    for (const pid of [machine.command.process.pid as number, ...machine.pids])
      process.kill(pid, 'SIGINT')

    const { code, stdout } = await machine.command.finished
    expect(code).toBe(0)
    expect(stdout.match(/^cleaned up/gm)).toHaveLength(2)
  })
})

describe('a killed process', () => {
  it('loses only the calls that it was running, whichever of three it is', async () => {
    const machine = await new RunningMachine({}, 3).served(3)
    await using client = await connect({ url: machine.url })
    const entry = (await client.call('pid')) as number

    await killUnderLoad(machine, client, machine.pids.find((pid) => pid !== entry) as number)
    await machine.served(4)
    await killUnderLoad(machine, client, entry)

    await machine.served(5)
    const metrics = async (): Promise<string> => {
      const { stdout } = await mpreg(['doctor', '--format', 'json'], { MPREG_URL: machine.url })
      const { nodes } = JSON.parse(stdout) as { nodes: { monitoring_url: string }[] }
      const answers = nodes.map(({ monitoring_url: url }) => fetch(`${url}/metrics/prometheus`))
      return (await Promise.all(answers.map(async (answer) => (await answer).text()))).join('')
    }
    const restarts = async () =>
      (await metrics()).match(/(?<=^mpreg_machine_restarts_total.* )\d+$/gm)?.toSorted()
    // The other processes learn the address of a new process a moment later.
    await expect.poll(restarts, { interval: 500 }).toEqual(['0', '1', '1'])
    expect(await metrics()).toMatch(/^mpreg_machine_calls_total.*"rescued".* [1-9]\d*$/m)
  })

  it('loses no additional calls for a cluster client', async () => {
    const machine = await new RunningMachine().served(2)
    await using client = await connectCluster({ seeds: machine.url })

    const errors = await killUnderLoad(machine, client, machine.pids[0] as number)

    for (const error of errors) expect(error).toBeInstanceOf(ResultUnknownError)
  })

  it('allows no call to be repeated without its ticket', async () => {
    const machine = await new RunningMachine().served(2)
    const socket = new WebSocket(machine.url)
    onTestFinished(() => socket.close())
    await once(socket, 'open')
    const errorFor = async (frame: string) => {
      socket.send(frame)
      const [{ data }] = (await once(socket, 'message')) as [{ data: Blob }]
      return JSON.parse(await data.text()).error
    }
    const call = '{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"work","args":[1]}]}'

    expect(await errorFor('{"role":"machine-repeat","u":"1"}')).toMatchObject({
      details: expect.stringContaining('needs request, ticket and seq'),
    })
    for (const ticket of ['1-unknown', '2-unknown', 'none']) {
      expect(await errorFor(machineRepeat('1', ticket, 1, call))).toMatchObject({
        message: 'Call interrupted',
      })
    }
    expect(existsSync(join(machine.folder, 'ran'))).toBe(false)
  })

  it('is reported by the doctor if it keeps failing', async () => {
    const machine = await new RunningMachine().served(2)
    const env = { MPREG_URL: machine.firstUrl }
    const secondsUp = async () => {
      const { stdout } = await mpreg(['node', 'processes', '--format', 'json'], env)
      return Date.now() / 1000 - JSON.parse(stdout).processes[0].since
    }
    // Waits for some uptime first, because a machine that has never worked gives up instead of
    // restarting the process.
    await expect.poll(secondsUp, { interval: 2_000, timeout: 240_000 }).toBeGreaterThan(30)
    machine.write('broken', 'early')

    process.kill(machine.pidOf(2), 'SIGKILL')

    await machine.logged('starts again in 0.8 s')
    const { stdout } = await mpreg(['doctor'], env)
    expect(stdout.replace(/\s+/g, ' ')).toMatch(
      /Process 2 of the machine .* keeps failing. It last ended with exit code 1/,
    )
    const listed = await mpreg(['node', 'processes'], env)
    expect(listed.stdout).toContain('1 of 2 serve')
  })
})

describe('a suspended process', () => {
  it('is reported by the doctor, and does not count as serving until it resumes', async () => {
    const machine = await new RunningMachine().served(2)
    const env = { MPREG_URL: machine.firstUrl }
    const listed = async () => (await mpreg(['node', 'processes'], env)).stdout
    const second = machine.pidOf(2)

    process.kill(second, 'SIGSTOP')

    await machine.logged(`process 2 does not respond pid=${second}`)
    await expect.poll(listed).toContain('1 of 2 serve')
    const { stdout } = await mpreg(['doctor'], env)
    expect(stdout.replace(/\s+/g, ' ')).toMatch(
      /Process 2 of the machine .* does not respond|its process is stopped/,
    )
    process.kill(second, 'SIGCONT')
    await expect.poll(listed).toContain('2 of 2 serve')
  })
})

describe('a reload', () => {
  it('replaces every process without a failed call, publication or web request', async () => {
    const machine = await new RunningMachine().served(2)
    const old = machine.pids
    await using client = await connect({ url: machine.url })
    await using page = await connect({ url: `ws://127.0.0.1:${machine.webPort}/mpreg` })
    await using cluster = await connectCluster({ seeds: machine.url })
    const load = new Load(client)
    await page.call('pid')
    const stops = [
      repeat(() => page.publish('news', 1)),
      repeat(() => cluster.call('work', -1)),
      repeat(async () => {
        await using brief = await connect({ url: machine.url })
        await brief.call('work', -1)
      }),
      repeat(async () => {
        const response = await fetch(`http://127.0.0.1:${machine.webPort}/`)
        expect(await response.text()).toMatch(/^\d+$/)
      }),
    ]

    machine.command.process.kill('SIGHUP')

    await machine.logged('reload done')
    await load.stop()
    expect((await Promise.all(stops.map((stop) => stop()))).flat()).toEqual([])
    expect([...load.failed.values()]).toEqual([])
    expect(machine.ran.filter(({ id }) => id >= 0)).toHaveLength(load.sent)
    expect(old.filter(isAlive)).toEqual([])
    expect(machine.pids.filter(isAlive)).toHaveLength(2)
    const { stdout } = await mpreg(['doctor', '--format', 'json'], { MPREG_URL: machine.url })
    // A busy host causes unrelated findings.
    const { findings } = JSON.parse(stdout) as { findings: { code: string }[] }
    expect(findings.filter(({ code }) => !/^(?:cpu|event_loop|alert)_/.test(code))).toEqual([])
  })

  it('into a broken application keeps the old processes, and the next reload continues', async () => {
    const machine = await new RunningMachine().served(2)
    machine.write('broken', 'early')

    machine.command.process.kill('SIGHUP')

    await machine.logged('reload stopped')
    expect(machine.pids.filter(isAlive)).toHaveLength(2)
    const { stdout } = await mpreg(['doctor'], { MPREG_URL: machine.url })
    expect(stdout.replace(/\s+/g, ' ')).toMatch(/last reload .* process 2 ended with exit code 1/)
    machine.write('broken', '')
    machine.command.process.kill('SIGHUP')
    await machine.logged('reload done')
  })

  it('into an application that fails after starting stops at the first process that it tries', async () => {
    const machine = await new RunningMachine().served(2)
    machine.write('broken', 'late')

    machine.command.process.kill('SIGHUP')

    await machine.logged('reload stopped')
    await machine.logged('the database is away; it starts again in 0.8 s')
    await using client = await connect({ url: machine.firstUrl })
    expect(await client.call('pid')).toBe(machine.pidOf(1))
  })
})

describe('the storage of a machine', () => {
  it('is handed over to a new process that uses it before starting its node', async () => {
    const folder = machineFolder()
    const persistenceConfig = { mode: 'sqlite', dataDir: join(folder, 'state') } as const
    const machine = new RunningMachine({ enableDefaultQueue: true, persistenceConfig }, 2, folder)
    machine.write('early-queue', 'early')
    await machine.served(2)
    await using client = await connect({ url: machine.firstUrl })
    await client.send('early', 'kept')

    machine.command.process.kill('SIGHUP')

    await machine.logged('reload done')
    await using later = await connect({ url: machine.firstUrl })
    expect(await later.call('queue_receive', 'early')).toMatchObject([{ payload: 'kept' }])
  })

  it('is taken over from the earlier single node, and a start with too few processes for it is refused', async () => {
    const folder = machineFolder()
    const dataDir = join(folder, 'state')
    const settings = {
      enableDefaultQueue: true,
      persistenceConfig: { mode: 'sqlite', dataDir },
    } as const
    const single = await createNode({ ...settings, monitoringEnabled: false, logLevel: 'ERROR' })
    await single.start()
    await single.declareQueue('earlier')
    await single.send('earlier', 'kept')
    await single.stop()

    const machine = await new RunningMachine(settings, 2, folder).served(2)
    const client = await connect({ url: machine.url })
    expect(await client.call('queue_receive', 'earlier')).toMatchObject([{ payload: 'kept' }])
    await client.close()
    machine.command.process.kill('SIGTERM')
    await machine.command.finished

    expect(existsSync(join(dataDir, 'process-2', 'mpreg.sqlite'))).toBe(true)
    await expect(createNode(settings)).rejects.toThrow('Start with --processes 2')
    const fewer = await new RunningMachine(settings, 1, folder).command.finished
    expect(fewer.stderr).toMatch(/Error: process 1 cannot start.*Start with --processes 2/)
    renameSync(join(dataDir, 'process-2'), join(folder, 'emptied'))
    await expect(createNode(settings)).resolves.toBeDefined()
  })
})

describe('mpreg server start --processes', () => {
  it('prints the shared address once, and lists its processes', async () => {
    const server = startMpreg(['server', 'start', '--processes', '2', '--name', 'oak'])
    onTestFinished(() => void server.process.kill('SIGKILL'))
    const [, url = '', monitoring = ''] = await server.printed(
      /^MPREG_URL=(\S+).*^MPREG_MONITORING_URL=(\S+)\n/ms,
    )

    expect(await mpreg(['client', 'call', 'echo', '1', '--url', url])).toMatchObject({ code: 0 })
    const { stdout } = await mpreg(['node', 'processes', '--url', monitoring])
    expect(stdout).toContain('2 of 2 serve')
    server.process.kill('SIGTERM')
    expect(await server.finished).toMatchObject({ code: 0 })
    expect(server.stdout.match(/MPREG_URL/g)).toHaveLength(1)
    expect(server.stderr).toContain('name=oak.2')
  })

  it('exits with a one-sentence error if its port is taken', async () => {
    const taken = createServer()
    await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void taken.close())
    const { port } = taken.address() as { port: number }

    const args = ['server', 'start', '--processes', '2', '--port', `${port}`]
    const { code, stderr } = await startMpreg(args).finished

    expect(code).toBe(1)
    expect(stderr).toMatch(/Error: process 1 cannot start: .*Cannot listen on ws:\/\/127.0.0.1:\d+/)
  })
})
