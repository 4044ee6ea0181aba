/**
 * Tests nodes in separate processes that are partitioned, frozen and resumed, killed, and shut down
 * gracefully. How quickly the other nodes notice is checked in virtual time (fabric.test.ts),
 * because here it depends on the machine.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createIslands, type Islands, namespacesMissing } from './namespaces.ts'
import { createProcessFabric, elapsedUntil, type ProcessNode } from './process-fabric.ts'

const GOSSIP_SECONDS = 0.5

/**
 * @param count The number of processes. It must be even and at least 4, because each island gets
 *   half of them.
 */
export function describeProcesses(count: number): void {
  const missing = namespacesMissing()
  const place = missing === undefined ? 'on two islands' : `on one island (${missing})`

  // Each test continues with the processes that the previous test left running.
  describe(`${count} processes ${place}`, { shuffle: false }, () => {
    const fabric = createProcessFabric({ gossipInterval: GOSSIP_SECONDS })
    const islandOf = (i: number) => (i < count / 2 ? 0 : 1)
    const last = `n${count - 1}`
    const beforeLast = `n${count - 2}`
    let islands: Islands | undefined
    let hub: ProcessNode

    beforeAll(async () => {
      if (missing === undefined) islands = createIslands(2)
      const start = (i: number, peers: readonly string[]) =>
        islands === undefined
          ? fabric.start(`n${i}`, { peers })
          : fabric.start(
              `n${i}`,
              { host: islands.address(islandOf(i)), peers, advertisedUrls: [] },
              islands.names[islandOf(i)],
            )
      hub = await start(0, [])
      await Promise.all(Array.from({ length: count - 1 }, (_, i) => start(i + 1, [hub.url])))
    })
    afterAll(async () => {
      await fabric.stop()
      islands?.remove()
    })

    const all = () =>
      Array.from({ length: count }, (_, i) => fabric.nodes.get(`n${i}`)).filter(
        (node) => node !== undefined,
      )
    const island = (which: number) => all().filter((_, i) => islandOf(i) === which)
    const listOnly = (nodes: readonly ProcessNode[]) => async () => {
      const urls = nodes.map(({ url }) => url)
      const lists = await Promise.all(nodes.map((node) => node.peers()))
      return lists.every(
        (peers, i) =>
          peers.length === urls.length - 1 &&
          peers.every((peer) => peer !== urls[i] && urls.includes(peer)),
      )
    }
    const knowOnly = (nodes: readonly ProcessNode[]) => async () => {
      const names = nodes
        .map(({ name }) => `own.${name}`)
        .sort()
        .join()
      return (await Promise.all(nodes.map((node) => node.functions('own')))).every(
        (known) => known.join() === names,
      )
    }

    it('all find each other and all functions through one of them', async () => {
      await elapsedUntil(listOnly(all()))
      await elapsedUntil(knowOnly(all()))
      for (const node of all()) expect(await node.call(`own.${last}`)).toBe(last)
    })

    it.skipIf(missing !== undefined)(
      'live on as two fabrics when they are parted, and are one again when it is mended',
      async () => {
        islands?.cut()
        const parted = [0, 1].map((which) => elapsedUntil(listOnly(island(which))))
        const partedMs = await Promise.all(parted)
        for (let i = 0; i < 20; i++)
          expect(island(0).map(({ name }) => name)).toContain(await hub.call('shared'))

        islands?.heal()
        const listedMs = await elapsedUntil(listOnly(all()))
        const knownMs = await elapsedUntil(knowOnly(all()))
        expect(await hub.call(`own.${last}`)).toBe(last)
        expect(await all().at(-1)?.call('own.n0')).toBe('n0')
        const seconds = (ms: number) => (ms / 1000).toFixed(1)
        process.stdout.write(
          `parted: nobody of the other island listed after ${partedMs.map(seconds).join(' and ')} s; mended: all listed after ${seconds(listedMs)} s, all functions ${seconds(knownMs)} s later\n`,
        )
      },
    )

    it('a frozen process is passed over while it is frozen, and is back when it thaws', async () => {
      const frozen = fabric.nodes.get(last) as ProcessNode
      frozen.child.kill('SIGSTOP')
      await elapsedUntil(async () => !(await hub.peers()).includes(frozen.url))
      for (let i = 0; i < 50; i++) expect(await hub.call('shared')).not.toBe(last)
      frozen.child.kill('SIGCONT')
      await elapsedUntil(async () => (await frozen.peers()).includes(hub.url))
      await elapsedUntil(async () => (await hub.peers()).includes(frozen.url))
      await elapsedUntil(
        async () => (await hub.call(`own.${last}`).catch(() => undefined)) === last,
      )
    })

    it('a killed process leaves the lists and is not called any more', async () => {
      await fabric.kill(last)
      await elapsedUntil(listOnly(all()))
      await elapsedUntil(async () => !(await hub.functions('own')).includes(`own.${last}`))
      for (let i = 0; i < 50; i++) expect(await hub.call('shared')).not.toBe(last)
      await expect(hub.call(`own.${last}`)).rejects.toThrow(/Command not found/)
    })

    it('one that is told to stop says goodbye, and all know', async () => {
      await fabric.kill(beforeLast, 'SIGTERM')
      await elapsedUntil(listOnly(all()))
      await elapsedUntil(knowOnly(all()))
    })
  })
}
