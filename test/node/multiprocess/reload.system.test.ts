/** Replacing the processes of a machine loses no request. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode } from '../../../src/index.ts'
import { machineFolder, RunningMachine } from './running-machine.ts'

const LIBRARY = new URL('../../../src/index.ts', import.meta.url).href
const CLI = join(import.meta.dirname, '../../../src/cli/main.ts')

/** Opens a connection of its own. */
async function page(port: number): Promise<string> {
  const [response] = await once(get({ host: '127.0.0.1', port, agent: false }), 'response')
  return Buffer.concat(await response.toArray()).toString()
}

describe('a reload', () => {
  it('holds calls to a queue of the replaced process, and keeps their order', async () => {
    const folder = machineFolder()
    const persistenceConfig = { mode: 'sqlite', dataDir: join(folder, 'state') } as const
    const settings = { enableDefaultQueue: true, persistenceConfig }
    const machine = await new RunningMachine(settings, 2, folder).served(2)
    await using client = await connect(machine.url)
    await client.declareQueue('orders')

    machine.command.process.kill('SIGHUP')
    const sent: number[] = []
    while (!/reload (done|stopped)/.test(machine.command.stderr)) {
      const method = sent.length % 2 === 0 ? 'send' : 'submit'
      await Promise.all([client[method]('orders', sent.length), client.queues.info('orders')])
      sent.push(sent.length)
      await sleep(20)
    }

    const received: unknown[] = []
    const consumer = client.consume('orders', ({ payload }) => void received.push(payload))
    await expect.poll(() => received.length).toBe(sent.length)
    await consumer.stop()
    expect(received).toEqual(sent)
  })

  it('follows a link to the next release, and lets a long request of the old one finish', async () => {
    const folder = machineFolder()
    for (const release of ['1', '2']) {
      mkdirSync(join(folder, release))
      writeFileSync(
        join(folder, release, 'shop.mjs'),
        `import { createServer } from 'node:http'
        import { createNode } from '${LIBRARY}'
        await (await createNode({ monitoringEnabled: false, logLevel: 'CRITICAL' })).start()
        const server = createServer((_, response) => {
          console.error('request began')
          setTimeout(() => response.end('${release} in ' + process.cwd().at(-1)), ${release === '1' ? 8_000 : 0})
        }).listen(0, '127.0.0.1', () => console.error('web', server.address().port))`,
      )
    }
    const current = join(folder, 'current')
    symlinkSync('1', current)
    const options = { cwd: current, env: { ...process.env, PWD: current } }
    const child = spawn(process.execPath, [CLI, 'run', 'shop.mjs', '--processes', '1'], options)
    const ended = once(child, 'close')
    onTestFinished(async () => void (child.kill() && (await ended)))
    let log = ''
    child.stderr.on('data', (text) => (log += text))
    const logged = (text: string) => expect.poll(() => log, { timeout: 120_000 }).toContain(text)
    const port = () => Number([...log.matchAll(/web (\d+)/g)].at(-1)?.[1])
    await logged('web ')
    const long = page(port())
    await logged('request began')

    symlinkSync('2', join(folder, 'next'))
    renameSync(join(folder, 'next'), current)
    child.kill('SIGHUP')

    expect(await long).toBe('1 in 1')
    await logged('reload done')
    expect(await page(port())).toBe('2 in 2')
  })
})

describe('a process that stops', () => {
  it('stops its consumers while it drains, so that their handlers end before its deadline', async () => {
    const machine = await new RunningMachine({ enableDefaultQueue: true }).served(2)
    await using client = await connect(machine.firstUrl)
    await client.call('stopAndOutlastConsumer')
    await machine.command.printed(/cleaned up/)
    expect(machine.command.stderr).not.toContain('the process stops with')
  })

  it('keeps its consumers for open calls if only a node outside the machine remains', async () => {
    const peer = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'ERROR' })
    onTestFinished(() => peer.stop())
    await peer.start()
    peer.register('outside', () => true)
    const settings = { enableDefaultQueue: true, peers: [peer.url] }
    const machine = await new RunningMachine(settings, 1).served(1)
    await using client = await connect(machine.firstUrl)
    await expect.poll(() => client.call('outside')).toBe(true)
    expect(await client.call('stopMachineAndAwaitJob')).toBe('done')
  })

  it('gives up on a handler in time to run its cleanup', async () => {
    const settings = { enableDefaultQueue: true, drainSeconds: 1 }
    const machine = await new RunningMachine(settings, 1).served(1)
    await using client = await connect(machine.firstUrl)
    await client.call('stopMachineFromStuckHandler')
    await machine.command.finished
    expect(machine.command.stdout).toContain('cleaned up')
  })
})

describe('a process that is killed', () => {
  it('leaves the connection that was on its way to it to another process', async () => {
    const machine = await new RunningMachine().served(2)
    const [victim = 0, survivor] = machine.pids
    process.kill(victim, 'SIGSTOP')
    // Connections go to the processes in turn, so one of them waits for the frozen process.
    const answers = [page(machine.webPort), page(machine.webPort), page(machine.webPort)]
    let answered = 0
    for (const answer of answers) void answer.then(() => answered++)
    await expect.poll(() => answered).toBe(2)

    process.kill(victim, 'SIGKILL')

    expect(await Promise.all(answers)).toEqual(Array(3).fill(`${survivor}`))
  })
})
