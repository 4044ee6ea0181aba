/**
 * Nodes of the last release show who has acknowledged a problem, wherever that was done, and pass
 * that on to nodes of this release.
 */
import { afterAll, expect, it } from 'vitest'
import type { Problem } from '../../src/core/wire/index.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { type Actor, startActor, startActorHere } from '../support/actor.ts'
import { buildRelease, RELEASES } from './releases.ts'

const PATIENCE = { timeout: 100_000, interval: 250 }
const running: Actor[] = []
afterAll(() => Promise.all(running.map((one) => one.end())))

async function start(actor: Actor, name: string, peers: readonly string[]): Promise<Actor> {
  running.push(actor)
  const place = { host: '127.0.0.1', port: 0, monitoringPort: 0 }
  await actor.start({ ...place, name, clusterId: 'oak', peers, logLevel: 'CRITICAL' })
  return actor
}

/** Returns the problem about the missing peer on the given port. */
async function problemAt({ monitoringUrl }: Actor, port: number): Promise<Problem | undefined> {
  const answer = await fetch(`${monitoringUrl}/mgmt/v1/problems`)
  const { problems } = (await answer.json()) as { readonly problems: readonly Problem[] }
  return problems.find(
    ({ code, summary }) => code === 'seed_unreachable' && summary.includes(`${port}`),
  )
}

async function acknowledge(at: Actor, path: string, body: object): Promise<void> {
  const url = `${at.monitoringUrl}/mgmt/v1/${path}/acknowledge`
  const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body) })
  expect(answer.status).toBe(200)
}

it('an acknowledgement made on one release counts on nodes of the other', async () => {
  const [first = 0, second = 0] = await freePorts(2)
  const nobody = (port: number) => `ws://127.0.0.1:${port}`
  const release = buildRelease(RELEASES.at(-1) ?? '')
  const older = await start(await startActor(release.module('index.js')), 'older', [nobody(first)])
  const newer = await start(await startActorHere(), 'newer', [older.url, nobody(second)])
  for (const port of [first, second])
    for (const node of [older, newer])
      await expect.poll(() => problemAt(node, port), PATIENCE).toMatchObject({ acknowledged: null })

  const { id: seenByOlder } = (await problemAt(newer, first)) as Problem
  await acknowledge(newer, `problem/${seenByOlder}`, { reason: 'new disk', minutes: 60 })
  const { id: seenByNewer } = (await problemAt(older, second)) as Problem
  await acknowledge(older, `problems/${seenByNewer}`, {})
  const known = { acknowledged: { by: expect.any(String) } }
  await expect.poll(() => problemAt(older, first), PATIENCE).toMatchObject(known)
  await expect.poll(() => problemAt(newer, second), PATIENCE).toMatchObject(known)
  expect(await problemAt(newer, first)).toMatchObject({ acknowledged: { note: 'new disk' } })
})
