/** Checks that long computations in the processes of members do not unseat the leader. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { connect } from '../../src/client-node.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { createProcessFabric } from '../cluster/fabric/process-fabric.ts'

const LOAD_MS = 10 * 60_000

it(
  'a group keeps its leader for ten minutes of full load with functions that compute for 300 ms',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'mpreg-full-load-'))
    const urls = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
    const fabric = createProcessFabric({ coordinationMembers: urls })
    try {
      await Promise.all(
        urls.map((url) =>
          fabric.start(url, {
            port: Number(new URL(url).port),
            persistenceConfig: { mode: 'sqlite', dataDir: join(directory, new URL(url).port) },
          }),
        ),
      )
      const clients = await Promise.all(urls.map((url) => connect(url)))
      await clients[0]?.coordination.set('load', 0)
      const status = async () =>
        (await clients[0]?.call('raft_status')) as {
          readonly leader: string
          readonly term: number
        }
      const before = await status()
      const beganMs = performance.now()
      let now = before
      const isOn = () => now.term === before.term && performance.now() < beganMs + LOAD_MS
      let [computed, written] = [0, 0]
      await Promise.all([
        (async () => {
          while (isOn()) now = await status()
        })(),
        ...clients.flatMap((client) => [
          (async () => {
            for (; isOn(); computed++) await client.call('compute', 300)
          })(),
          ...Array.from({ length: 8 }, async () => {
            for (; isOn(); written++) await client.coordination.set('load', written)
          }),
        ]),
      ])
      const seconds = Math.round((performance.now() - beganMs) / 1000)
      console.log(`${computed} functions computed and ${written} values written in ${seconds} s`)
      expect(now).toMatchObject({ leader: before.leader, term: before.term })
      await Promise.all(clients.map((client) => client.close()))
    } finally {
      await fabric.stop()
      rmSync(directory, { recursive: true })
    }
  },
  LOAD_MS + 120_000,
)
