/** Replaces busy nodes on one database, one at a time. The first new node migrates under them. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { tested } from '../support/matrix.ts'
import type { BusyEvent } from './busy-replica.ts'
import { buildRelease, releasesSince } from './releases.ts'
import { PRESENT } from './rolling-upgrade.ts'

const ROUNDS = 5

it
  .runIf(isPostgresNeeded)
  .each([
    ...tested('0.3.0').map((version) => [version, 'send,submit,transaction'] as const),
    ...tested(...releasesSince('0.4.0')).map(
      (version) => [version, 'send,submit,transaction,workflow,lock'] as const,
    ),
  ])('a rolling upgrade from %s shows no error to any caller of %s', async (version, kinds) => {
  const server = await createPostgresServer()
  onTestFinished(() => server.dispose())
  await server.start()
  const errors: string[] = []

  /** Resolves when the application has done each kind of work a few times. */
  async function start(entry: string, name: string) {
    const program = new URL('./busy-replica.ts', import.meta.url)
    const child = fork(program, [entry, server.url, name, kinds], { execArgv: [] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const exited = once(child, 'exit')
    const rounds = new Map(kinds.split(',').map((kind) => [kind, 0]))
    const busy = new Promise<void>((resolve) => {
      child.on('message', (event: BusyEvent) => {
        if ('error' in event) errors.push(event.error)
        else rounds.set(event.done, (rounds.get(event.done) ?? 0) + 1)
        if (errors.length > 0 || Math.min(...rounds.values()) >= ROUNDS) resolve()
      })
    })
    expect(await Promise.race([busy, exited])).toBeUndefined()
    return async () => {
      child.kill('SIGTERM')
      expect(await exited).toEqual([0, null])
    }
  }

  const old = buildRelease(version).module('index.js')
  const running = await Promise.all([start(old, 'old-1'), start(old, 'old-2')])
  for (const name of ['new-1', 'new-2']) {
    running.push(await start(PRESENT, name))
    await running.shift()?.()
  }
  for (const stop of running) await stop()
  expect(errors).toEqual([])
})
