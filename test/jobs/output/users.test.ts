/** The application's users read output over their connection, and as Server-Sent Events. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { SHUTDOWN_REASON } from '../../../src/core/transport/index.ts'
import { SocketConnection } from '../../../src/core/transport/socket-connection.ts'
import type { AttachOptions, OutputWriter, UserGrant } from '../../../src/index.ts'
import { startSite, tokenOf } from '../../cluster/users/users-world.ts'

const ADA: UserGrant = { id: 'ada@example.org', jobs: ['chat'], call: ['ping'] }

async function startChat(options: AttachOptions = {}) {
  const site = await startSite({ gateway: { functions: [], outputs: ['chat'] }, ...options })
  const attempts: (OutputWriter & PromiseWithResolvers<void>)[] = []
  await site.node.declareQueue('chat')
  site.node.consume(
    'chat',
    ({ output }) => {
      attempts.push({ ...output, ...Promise.withResolvers<void>() })
      return attempts.at(-1)?.promise
    },
    { retryDelaySeconds: 0, onError() {} },
  )
  onTestFinished(() => attempts.at(-1)?.resolve())
  const job = await site.node.submit('chat', null, { user: ADA.id })
  const get = (more = {}, query = '', grant = ADA) =>
    fetch(`http://${site.host}/api/output/chat/${encodeURIComponent(job.id)}${query}`, {
      headers: { Authorization: `Bearer ${tokenOf(grant)}`, ...more },
    })
  const attempt = (number: number) => vi.waitUntil(() => attempts[number - 1], { timeout: 20_000 })
  return { ...site, attempt, get, job }
}

async function textUntil({ body }: Response, wanted: string): Promise<string> {
  let text = ''
  for await (const bytes of body?.values({ preventCancel: true }) ?? []) {
    text += Buffer.from(bytes)
    if (text.includes(wanted)) break
  }
  return text
}

const lastId = (text: string) => [...text.matchAll(/^id: (.*)/gm)].at(-1)?.[1]
const events = (text: string) => text.match(/^(event|data): .*/gm)

describe('Server-Sent Events', () => {
  it('resume after Last-Event-ID, rewind a failed attempt, and end', async () => {
    const { attempt, get } = await startChat()
    const live = await get()
    await (await attempt(1)).write('wrong')
    const id = lastId(await textUntil(live, 'wrong'))
    ;(await attempt(1)).reject(new Error('broken'))
    await (await attempt(2)).write('two\nlines')
    ;(await attempt(2)).resolve()
    const rest = await textUntil(live, 'completed')
    expect(events(rest)).toEqual([
      'event: rewind',
      // The low 29 bits of an offset are its checksum.
      `data: ${Number(id) - 2 ** 29}`,
      'data: "two\\nlines"',
      'event: end',
      'data: {"state":"completed","error":null}',
    ])
    for (const again of [get({ 'Last-Event-ID': id }, '?after=0'), get({}, `?after=${id}`)])
      expect(events(await (await again).text())).toEqual(events(rest))
    expect((await get({ 'Last-Event-ID': lastId(rest) })).status).toBe(204)
    expect((await get({ 'Last-Event-ID': 'x' })).status).toBe(400)
  })

  it('count as connections, and end with their login', async () => {
    const { get, node, skip } = await startChat({ userLimits: { connectionsMax: 2 } })
    const expiring = await get({}, '', { ...ADA, expiresAt: Date.now() / 1000 + 600 })
    const lasting = await get()
    expect((await get()).status).toBe(429)
    expect(await (await get({ Accept: 'text/event-stream' })).text()).toMatch(
      /^retry: .*rate_limited/s,
    )
    skip(601)
    expect(events(await expiring.text())).toBeNull()
    node.users.disconnect(ADA.id)
    expect(events(await lasting.text())).toBeNull()
    expect((await get()).status).toBe(200)
  })
})

it("does not use up a user's requests with a fast stream", async () => {
  const userLimits = { requestsPerSecond: 20, subscriptionsMax: 1 }
  const { attempt, job, logIn, node } = await startChat({ userLimits })
  node.register('ping', () => 'pong')
  const client = await logIn(ADA)
  const chunks = client.job('chat', job.id).output()
  const { write } = await attempt(1)
  for (let n = 0; n < 80; n++) {
    await write(n)
    expect((await chunks.next()).value).toMatchObject({ value: n })
  }
  expect(await Promise.all(Array.from({ length: 30 }, () => client.call('ping')))).toHaveLength(30)
})

it('does not keep a closing server waiting for a user who only follows a job', async () => {
  const { attempt, job, logIn, node, server } = await startChat()
  node.register('ping', () => 'pong')
  const client = await logIn(ADA)
  const followed = client.job('chat', job.id)
  await attempt(1)
  await followed.status()
  void Promise.allSettled([followed.output().next(), followed.result()])
  for (let n = 0; n < 5; n++) await client.call('ping')
  const closing = vi.spyOn(SocketConnection.prototype, 'close')
  server.close()
  const [, reason] = await vi.waitUntil(() => closing.mock.calls[0], { timeout: 20_000 })
  // A connection that is closed only after the server's deadline gets another reason.
  expect(reason).toBe(SHUTDOWN_REASON)
})
