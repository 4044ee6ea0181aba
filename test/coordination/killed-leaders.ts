/**
 * Runs three members in separate processes, with a writer at each of them, and repeatedly kills the
 * leader or freezes it for a while.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, connect } from '../../src/client-node.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { createProcessFabric, type ProcessNode } from '../cluster/fabric/process-fabric.ts'

export interface KillReport {
  readonly written: number
  /** The keys that are missing although their write was acknowledged. */
  readonly lost: readonly string[]
  /**
   * The keys for which a resumed leader returned a stale read that missed an acknowledged write.
   */
  readonly stale: readonly string[]
  /** For each kill, the time until a write that began after the kill was acknowledged. */
  readonly resumedMs: readonly number[]
}

/** Only every fifth leader is killed. The others are frozen, which takes a fifth of the time. */
const KILLED_EVERY = 5
/** The pause between two writes of one writer. */
const PAUSE_MS = 15

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

export async function killLeaders(kills: number): Promise<KillReport> {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-killed-leaders-'))
  const urls = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  const fabric = createProcessFabric({ coordinationMembers: urls })
  const start = (url: string) =>
    fabric.start(url, {
      port: Number(new URL(url).port),
      persistenceConfig: { mode: 'sqlite', dataDir: join(directory, new URL(url).port) },
    })
  const written: string[] = []
  const stale: string[] = []
  const clients: Client[] = []
  /** The start time of each writer's most recent acknowledged write. */
  const begunMs = new Map<string, number>()
  let isOver = false

  async function write(url: string, client: Client): Promise<void> {
    for (let number = 0; !isOver; number++) {
      const key = `kept/${new URL(url).port}/${number}`
      const nowMs = performance.now()
      // A failed write may or may not be stored. Only acknowledged writes must be present.
      await client.coordination.set(key, number).then(
        () => {
          written.push(key)
          begunMs.set(url, nowMs)
        },
        () => {},
      )
      await pause(PAUSE_MS)
    }
  }

  /**
   * Freezes the leader until the other members have moved on without it, and sends it a read before
   * it can find that out.
   */
  async function stop(leader: string): Promise<number> {
    const { child } = fabric.nodes.get(leader) as ProcessNode
    const others = urls.filter((url) => url !== leader)
    const stoppedMs = performance.now()
    child.kill('SIGSTOP')
    await writtenSince(stoppedMs, others)
    const resumedMs = performance.now() - stoppedMs
    const last = written
      .filter((key) => !key.startsWith(`kept/${new URL(leader).port}/`))
      .at(-1) as string
    const read = (clients[urls.indexOf(leader)] as Client).coordination.get(last)
    child.kill('SIGCONT')
    // A failed read is acceptable. Only a stale result is an error.
    if ((await read.catch(() => true)) === undefined) stale.push(last)
    return resumedMs
  }

  async function kill(leader: string): Promise<number> {
    const killedMs = performance.now()
    await fabric.kill(leader)
    await writtenSince(
      killedMs,
      urls.filter((url) => url !== leader),
    )
    const resumedMs = performance.now() - killedMs
    await start(leader)
    return resumedMs
  }

  async function writtenSince(sinceMs: number, at: readonly string[]): Promise<void> {
    while (!at.every((url) => (begunMs.get(url) ?? 0) > sinceMs)) await pause(PAUSE_MS)
  }

  try {
    await Promise.all(urls.map(start))
    clients.push(...(await Promise.all(urls.map((url) => connect(url)))))
    const writers = urls.map((url, index) => write(url, clients[index] as Client))
    const resumedMs: number[] = []
    await writtenSince(0, urls)
    while (resumedMs.length < kills) {
      const { leader } = (await (clients[0] as Client).call('raft_status')) as {
        readonly leader: string | null
      }
      if (leader === null) {
        await pause(PAUSE_MS)
        continue
      }
      resumedMs.push(await (resumedMs.length % KILLED_EVERY === 0 ? kill(leader) : stop(leader)))
      await writtenSince(performance.now(), urls)
    }
    isOver = true
    await Promise.all(writers)
    const there = new Set(
      (await (clients[0] as Client).coordination.list('kept/')).map(({ key }) => key),
    )
    await Promise.all(clients.map((client) => client.close()))
    return {
      written: written.length,
      stale,
      lost: written.filter((key) => !there.has(key)),
      resumedMs,
    }
  } finally {
    isOver = true
    await fabric.stop()
    rmSync(directory, { recursive: true })
  }
}
