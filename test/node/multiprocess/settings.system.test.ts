import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createPortAllocator } from '../../../src/core/transport/index.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { startMpreg } from '../../support/run-mpreg.ts'
import { createPostgresServer, isPostgresNeeded } from '../storage/postgres-server.ts'
import { machineFolder, RunningMachine } from './running-machine.ts'

/** Finds the given number of consecutive free ports, and returns the first. */
async function consecutivePorts(count: number): Promise<number> {
  const allocator = createPortAllocator()
  onTestFinished(() => allocator.close())
  for (;;) {
    const [first = 0, ...others] = await allocator.allocateMany(count, 'testing')
    if (others.every((port, index) => port === first + index + 1)) return first
  }
}

describe('a machine', () => {
  it('is one member of a coordination group, and serves its locks in each process, over TLS only', async () => {
    using certificates = new CertificateDirectory()
    const authority = mintCertificate({ name: 'authority', isCa: true })
    const caFile = certificates.write('ca.crt', authority.certPem)
    const own = certificates.add('oak', mintCertificate({ name: 'oak', issuer: authority }))
    const port = await consecutivePorts(3)
    const machine = await new RunningMachine({
      port,
      tlsOnly: true,
      tlsCaFile: caFile,
      tlsCertFile: own.certFile,
      tlsKeyFile: own.keyFile,
      coordinationMembers: [`wss://127.0.0.1:${port + 1}`],
      persistenceConfig: { mode: 'sqlite', dataDir: machineFolder() },
    }).served(2)
    await using first = await connect({ url: `wss://127.0.0.1:${port + 1}`, tls: { caFile } })
    await using second = await connect({ url: `wss://127.0.0.1:${port + 2}`, tls: { caFile } })

    await second.coordination.set('shop/limit', 100)
    await (await second.coordination.lock('nightly')).release()
    expect(await first.coordination.get('shop/limit')).toMatchObject({ value: 100 })
    machine.command.process.kill('SIGHUP')
    await machine.logged('reload done')

    await using later = await connect({ url: machine.url, tls: { caFile } })
    expect(await later.coordination.get('shop/limit')).toMatchObject({ value: 100 })
  })

  it.each([[[]], [['--processes', '2']]])(
    'exits if its coordination group does not list it, as a single node does: %j',
    async (flags) => {
      const storage = ['--persistence-mode', 'sqlite', '--persistence-dir', machineFolder()]
      const members = `ws://127.0.0.1:${await consecutivePorts(1)}`

      const { code, stderr } = await startMpreg(['server', 'start', ...storage, ...flags], {
        MPREG_COORDINATION_MEMBERS: members,
      }).finished

      expect(code).not.toBe(0)
      expect(stderr).toContain('and not this node')
    },
  )

  it('exits if its node cannot start, even if the application catches the error', async () => {
    const machine = new RunningMachine({ coordinationMembers: ['ws://127.0.0.1:1'] })
    machine.write('broken', 'stubborn')

    const { code, stderr } = await machine.command.finished

    expect(code).toBe(1)
    expect(stderr).toMatch(/process 1 cannot start: .*coordination_members needs a storage/)
  })

  it.runIf(isPostgresNeeded)(
    'keeps its messages in PostgreSQL when it restarts with fewer processes',
    async () => {
      const postgres = await createPostgresServer()
      onTestFinished(() => postgres.dispose())
      await postgres.start()
      const settings = {
        name: 'oak',
        enableDefaultQueue: true,
        persistenceConfig: { mode: 'postgres', postgresUrl: postgres.url },
      } as const
      const three = await new RunningMachine(settings, 3).served(3)
      const sent = [0, 1, 2, 3, 4, 5]
      for (const payload of sent) {
        await using sender = await connect({ url: three.url })
        await sender.send('jobs', payload)
      }
      three.command.process.kill('SIGTERM')
      await three.command.finished

      const two = await new RunningMachine(settings, 2).served(2)
      await using client = await connect({ url: two.url })
      const consumed = new Set<unknown>()
      client.consume('jobs', ({ payload }) => void consumed.add(payload))

      await expect.poll(() => consumed).toEqual(new Set(sent))
    },
  )
})
