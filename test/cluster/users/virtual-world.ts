/**
 * Nodes and clients with real sockets and virtual time. Time passes only while a test lets it, so
 * that minutes take a moment.
 */
import { onTestFinished } from 'vitest'
import { createRealEnv, createVirtualTime, silentLog } from '../../../src/core/base/index.ts'
import type { AttachOptions } from '../../../src/index.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { listen, pagesServer, QUIET } from '../../node/web/web-world.ts'
import { authenticate, PEER_TOKENS } from './users-world.ts'

const STEP_MS = 5

export function createWorld() {
  const time = createVirtualTime()
  const env = { ...createRealEnv({ log: silentLog }), clock: time.clock, timers: time.timers }

  /** Lets the time pass until some work with real sockets has ended. */
  async function during<T>(work: Promise<T>, stepMs = STEP_MS): Promise<T> {
    let hasEnded = false
    const result = work.finally(() => {
      hasEnded = true
    })
    result.catch(() => {})
    await passUntil(() => hasEnded, stepMs)
    return result
  }

  /** The sockets get a turn between the steps. The test's timeout ends a wait that is in vain. */
  async function passUntil(holds: () => unknown, stepMs = 100): Promise<void> {
    let isOver = false
    onTestFinished(() => {
      isOver = true
    })
    while (!holds() && !isOver) {
      await new Promise((resolve) => setTimeout(resolve, 1))
      if (!holds()) await time.advance(stepMs)
    }
  }

  async function startSite(options: AttachOptions = {}, settings: SettingsInput = {}) {
    const node = await createNode({ ...QUIET, ...PEER_TOKENS, ...settings }, { env })
    onTestFinished(async () => {
      const stopped = node.stop().then(() => true)
      const turn = () => new Promise((resolve) => setTimeout(resolve, 1))
      while (!(await Promise.race([stopped, turn()]))) await time.advance(STEP_MS)
    })
    await during(node.start())
    const server = pagesServer()
    node.attach(server, options.jwt === undefined ? { authenticate, ...options } : options)
    const host = await listen(server)
    return { node, host, server, url: `ws://${host}/mpreg` }
  }
  return { env, time, during, passUntil, startSite }
}
