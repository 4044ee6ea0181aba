import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { mpreg, startMpreg } from '../../support/run-mpreg.ts'
import { Load } from './load.ts'
import { machineFolder, RunningMachine } from './running-machine.ts'

describe('a machine among other nodes', () => {
  it('serves a node that knows only its shared port, also during a reload', async () => {
    const machine = await new RunningMachine().served(2)
    const outside = await createNode({ peers: [machine.url], logLevel: 'ERROR' })
    onTestFinished(() => outside.stop())
    await outside.start()
    await expect.poll(() => outside.listPeers()).toHaveLength(2)
    const load = new Load(outside)

    machine.command.process.kill('SIGHUP')

    await machine.logged('reload done')
    await load.stop()
    expect([...load.failed.values()]).toEqual([])
    await expect.poll(() => outside.listPeers()).toHaveLength(2)
    const { stdout } = await mpreg(['doctor', '--format', 'json'], { MPREG_URL: outside.url })
    const { findings } = JSON.parse(stdout) as { findings: { code: string }[] }
    // A busy host causes unrelated findings.
    expect(findings.filter(({ code }) => !/^(?:cpu|event_loop|alert)_/.test(code))).toEqual([])
    const listed = await mpreg(['node', 'processes'], { MPREG_URL: outside.url })
    expect(listed.stdout).toContain('2 of 2 serve')
  })

  it('keeps a queue on disk and its clients across a reload of mpreg server start', async () => {
    const storage = ['--persistence-mode', 'sqlite', '--persistence-dir', machineFolder()]
    const server = startMpreg(['server', 'start', '--processes', '2', '--enable-queue', ...storage])
    onTestFinished(async () => {
      server.process.kill('SIGTERM')
      await server.finished
    })
    const [, url = ''] = await server.printed(/^MPREG_URL=(\S+)\n/m)
    await using client = await connect({ url })
    await client.call('queue_create', 'orders')
    await client.send('orders', 'kept')

    server.process.kill('SIGHUP')

    await expect.poll(() => server.stderr, { timeout: 240_000 }).toContain('reload done')
    expect(await client.call('queue_receive', 'orders')).toMatchObject([{ payload: 'kept' }])
  })
})
