/** Tests the management API on a modelled fabric: what it answers, and who may call it. */
import { execFileSync } from 'node:child_process'
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { request as httpRequest } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { type AuditRecord, MANAGEMENT_ROOT } from '../../../src/core/wire/index.ts'
import type { EventRing } from '../../../src/node/management/common/event-ring.ts'
import type {
  ManagementCommand,
  MonitorServiceOptions,
} from '../../../src/observe/http-api/index.ts'
import { modelViews, serving } from './model-views.ts'
import { type RunningMonitor, runMonitor } from './running.ts'

interface Reply {
  readonly status: number
  readonly headers: Headers
  // biome-ignore lint/suspicious/noExplicitAny: tests look into bodies of every shape
  readonly body: any
}

/** @param size The number of nodes in the fabric. */
async function run(
  options: Partial<MonitorServiceOptions> = {},
  { size = 5, ...changes }: { size?: number } & Parameters<typeof modelViews>[1] = {},
) {
  const model = modelViews(size, changes)
  const monitor = await runMonitor({}, { tokenRequired: true, ...serving(model.views), ...options })
  const ask = async (where: string, init?: RequestInit): Promise<Reply> => {
    const { headers, status, ...response } = await answered(monitor, MANAGEMENT_ROOT + where, init)
    return { status, headers, body: response.text === '' ? undefined : JSON.parse(response.text) }
  }
  return { ...model, monitor, ask }
}

async function answered({ get }: RunningMonitor, where: string, init?: RequestInit) {
  const response = await get(where, init)
  return { status: response.status, headers: response.headers, text: await response.text() }
}

const bearer = (token: string) => ({ headers: { Authorization: `Bearer ${token}` } })
/** With these options, the service must assume that it is reachable from other hosts. */
const OPEN = { host: '0.0.0.0', token: 'operators-only', readToken: 'to-look-only' }

describe('the management API', () => {
  it('adds a request id and a time to each response, and keeps an id that the client supplies', async () => {
    const { ask } = await run()
    expect((await ask('/problems')).body).toMatchObject({
      request_id: expect.stringMatching(/^req-/),
      observed_at: expect.any(Number),
    })
    const { body, headers } = await ask('/problems', { headers: { 'X-Request-Id': 'mine-1' } })
    expect([body.request_id, headers.get('x-request-id')]).toEqual(['mine-1', 'mine-1'])
  })

  it('says what is wrong with a request, and what would be valid', async () => {
    const { ask } = await run()
    const message = async (where: string, init?: RequestInit) => {
      const { body, status } = await ask(where, init)
      return [status, body.error.code, body.error.message]
    }
    expect(await message('/nodse')).toEqual([
      404,
      'not_found',
      expect.stringContaining('did you mean /mgmt/v1/nodes?'),
    ])
    expect(await message('/nodes', { method: 'PUT' })).toEqual([
      405,
      'method_not_allowed',
      expect.stringContaining('GET'),
    ])
    expect(await message('/nodes?clutser_id=a')).toEqual([
      400,
      'invalid_request',
      expect.stringContaining('"cluster_id"'),
    ])
    expect(await message('/nodes?status=fine')).toEqual([
      400,
      'invalid_request',
      expect.stringContaining('healthy'),
    ])
    expect(await message('/nodes?limit=0')).toEqual([
      400,
      'invalid_request',
      expect.stringContaining('1 to 1000'),
    ])
    expect(await message('/metrics/timeline?from=20&to=10')).toEqual([
      400,
      'invalid_request',
      expect.stringContaining('less than'),
    ])
    expect(await message('/problems/none')).toEqual([
      404,
      'not_found',
      expect.stringContaining('none'),
    ])
    expect(await message('/problems/none/acknowledge', { method: 'POST', body: '{"' })).toEqual([
      400,
      'invalid_request',
      expect.any(String),
    ])
  })

  it('continues a list where the previous page ended, even if entries were added or removed since', async () => {
    const { ask, views } = await run({}, { size: 30 })
    const all = views.nodes().map(({ node_id }) => node_id)
    const first = (await ask('/nodes?limit=10')).body
    expect(first.page).toMatchObject({ limit: 10, total: all.length })
    ;(views.nodes() as unknown[]).splice(0, 3)
    const second = (await ask(`/nodes?limit=10&cursor=${first.page.next_cursor}`)).body
    const ids = [...first.nodes, ...second.nodes].map(({ node_id }: { node_id: string }) => node_id)
    expect(ids).toEqual(all.slice(0, 20))
    const rest = (await ask(`/nodes?limit=1000&cursor=${second.page.next_cursor}`)).body
    expect([rest.nodes.length, rest.page.next_cursor]).toEqual([all.length - 20, null])
  })

  it('treats repeated filters as "any of them", and different filters as "all of them"', async () => {
    const { ask, views } = await run({}, { size: 300 })
    const wanted = views
      .nodes()
      .filter(
        ({ cluster_id, status }) =>
          ['eu-web', 'us-web'].includes(cluster_id) && status === 'healthy',
      )
    const { nodes } = (
      await ask('/nodes?cluster_id=eu-web&cluster_id=us-web&status=healthy&limit=1000')
    ).body
    expect(nodes.map(({ node_id }: { node_id: string }) => node_id)).toEqual(
      wanted.map(({ node_id }) => node_id),
    )
  })

  it('reports the health of each cluster and node, with the reason if it is unhealthy', async () => {
    const { ask, fabric, views } = await run({}, { size: 300 })
    const { clusters, fabric: whole, nodes, page } = (await ask('/health?limit=1000')).body
    expect([clusters.length, nodes.length]).toEqual([fabric.clusters.length, views.nodes().length])
    for (const { causes, status } of [...clusters, ...nodes])
      expect(causes.length > 0).toBe(status !== 'healthy')
    expect(whole).toMatchObject({ scope: 'fabric', causes: expect.any(Array) })
    const unwell = (await ask('/health?only=unhealthy&limit=1000')).body
    expect(unwell.nodes).toEqual(
      nodes.filter(({ status }: { status: string }) => status !== 'healthy'),
    )
    expect(unwell.page.total).toBeLessThan(page.total)
    const [first] = unwell.nodes
    expect((await ask(`/health?node_id=${encodeURIComponent(first.name)}`)).body).toMatchObject({
      clusters: [],
      nodes: [{ id: first.id, causes: [{ text: expect.stringMatching(/./) }] }],
    })
  })

  it('documents each of its paths', async () => {
    const { ask } = await run()
    const { paths } = (await ask('/openapi.json')).body
    expect(Object.keys(paths)).toEqual(
      expect.arrayContaining(
        ['/problems', '/nodes/{id}', '/events', '/session'].map((one) => MANAGEMENT_ROOT + one),
      ),
    )
    for (const [where, methods] of Object.entries<object>(paths)) {
      if (
        !('get' in methods) ||
        where.includes('{') ||
        where.endsWith('/events') ||
        where.endsWith('/enter')
      )
        continue
      // Each path answers, if only to say which input it needs.
      expect([where, (await ask(where.slice(MANAGEMENT_ROOT.length))).status]).toEqual([
        where,
        expect.toSatisfy((status) => status < 500),
      ])
    }
  })

  it('sends a summary of 2,000 nodes within half a second, and the full list in less than 50 kB', async () => {
    const { ask, monitor } = await run({}, { size: 2_000 })
    // This measures CPU time, because elapsed time is meaningless on a busy machine. That includes
    // all else that the process does, such as compiling `fetch` on its first use and collecting the
    // garbage of other files. Such work only adds time, so the minimum is the best estimate.
    const rounds: number[] = []
    for (let round = 0; round < 3; round++) {
      const before = process.cpuUsage()
      const { body } = await ask('/topology?level=cluster&limit=1000')
      rounds.push(process.cpuUsage(before).user / 1000)
      expect(body.clusters.length).toBeGreaterThan(100)
    }
    expect(Math.min(...rounds)).toBeLessThan(500)
    const [bytes, text] = await compressed(
      `${monitor.url}${MANAGEMENT_ROOT}/nodes?as=columns&limit=10000`,
    )
    expect(JSON.parse(text).columns.node_id).toHaveLength(2_000)
    expect(bytes).toBeLessThan(50_000)
  })
})

/** This does not use `fetch`, because in Node.js it hides the number of bytes received. */
function compressed(url: string): Promise<readonly [number, string]> {
  return new Promise((resolve, reject) => {
    const asking = httpRequest(url, { headers: { 'Accept-Encoding': 'gzip' } }, (response) => {
      const parts: Buffer[] = []
      response.on('data', (part: Buffer) => parts.push(part))
      response.on('end', () =>
        resolve([Buffer.concat(parts).length, gunzipSync(Buffer.concat(parts)).toString()]),
      )
    })
    asking.on('error', reject).end()
  })
}

it.for([
  ['zstd;q=0, gzip', 'gzip'],
  ['gzip;q=0.000, zstd ; q=0.1', 'zstd'],
  ['GZIP', 'gzip'],
  ['*', 'zstd'],
  ['*, zstd;q=0', 'gzip'],
  ['*;q=0', undefined],
  ['identity', undefined],
] as const)('a response for %j is compressed with %s', async ([accepted, expected]) => {
  const { monitor } = await run({}, { size: 100 })
  const url = `${monitor.url}${MANAGEMENT_ROOT}/nodes`
  const encoding = await new Promise((resolve, reject) => {
    const asking = httpRequest(url, { headers: { 'Accept-Encoding': accepted } }, (response) => {
      response.resume()
      resolve(response.headers['content-encoding'])
    })
    asking.on('error', reject).end()
  })
  expect(encoding).toBe(expected)
})

it('compresses an answer while the application has taken all threads of the pool', async () => {
  const { monitor } = await run({}, { size: 20 })
  const url = `${monitor.url}${MANAGEMENT_ROOT}/nodes`
  await compressed(url)
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-threads-'))
  const pipe = path.join(folder, 'pipe')
  execFileSync('mkfifo', [pipe])
  // Opening a named pipe keeps a thread until the pipe has a writer.
  const readers = Array.from({ length: 4 }, () => open(pipe))
  onTestFinished(async () => {
    const writer = openSync(pipe, 'r+')
    for (const reader of readers) await (await reader).close()
    closeSync(writer)
    rmSync(folder, { recursive: true })
  })
  expect((await compressed(url))[1]).toContain('"nodes"')
})

describe('access to the management API', () => {
  it('lets local applications read and acknowledge without a token, even if one is configured', async () => {
    for (const token of [undefined, 'operators-only']) {
      const { ask, fabric } = await run(token === undefined ? {} : { token })
      expect((await ask('/whoami')).body).toMatchObject({
        actor: 'this machine',
        permissions: ['read', 'read_changes', 'acknowledge'],
        can_sign_in: token !== undefined,
      })
      const { body } = await ask(`/problems/${fabric.problems[0]?.id}/acknowledge`, {
        method: 'POST',
      })
      expect(body.problem.acknowledged.by).toBe('this machine')
    }
  })

  it('keeps the note of an acknowledgement, and can undo the acknowledgement', async () => {
    const { ask, fabric } = await run({})
    const acknowledge = `/problems/${fabric.problems[0]?.id}/acknowledge`
    const post = (body: object) => ask(acknowledge, { method: 'POST', body: JSON.stringify(body) })
    expect((await post({ note: 'disk is ordered' })).body.problem.acknowledged.note).toBe(
      'disk is ordered',
    )
    expect((await post({ comment: 'lost' })).status).toBe(400)
    expect((await ask(acknowledge, { method: 'DELETE' })).body.problem.acknowledged).toBeNull()
    expect((await ask('/problems/none/acknowledge', { method: 'DELETE' })).status).toBe(404)
  })

  it('requires remote callers to have a token: one to read, another to acknowledge', async () => {
    const { ask, fabric } = await run(OPEN)
    const acknowledge = `/problems/${fabric.problems[0]?.id}/acknowledge`
    expect((await ask('/problems')).status).toBe(401)
    expect((await ask('/problems', bearer('guessed'))).status).toBe(401)
    expect((await ask('/problems', bearer('to-look-only'))).status).toBe(200)
    expect((await ask('/events/history', bearer('to-look-only'))).status).toBe(403)
    expect(
      (await ask(acknowledge, { method: 'POST', ...bearer('to-look-only') })).body.error,
    ).toMatchObject({
      code: 'forbidden',
      message: expect.stringContaining('monitoring_token'),
    })
    expect((await ask(acknowledge, { method: 'POST', ...bearer('operators-only') })).status).toBe(
      200,
    )
  })

  it('exchanges a token for a cookie that scripts cannot read, and requires a CSRF token for changes', async () => {
    const { ask, fabric, monitor } = await run(OPEN)
    const signedIn = await ask('/session', {
      method: 'POST',
      body: JSON.stringify({ token: 'operators-only' }),
    })
    const cookie = signedIn.headers.get('set-cookie') ?? ''
    expect(cookie).toMatch(
      /^mpreg_session_\d+=[\w-]{32}; Path=\/mgmt; HttpOnly; SameSite=Strict; Max-Age=\d+$/,
    )
    const headers = { Cookie: cookie.split(';')[0] as string }
    const { csrf_token: secret } = (await ask('/whoami', { headers })).body
    expect(signedIn.body.csrf_token).toBe(secret)
    const acknowledge = (more: Record<string, string>) =>
      ask(`/problems/${fabric.problems[0]?.id}/acknowledge`, {
        method: 'POST',
        headers: { ...headers, ...more },
      })
    expect((await acknowledge({})).status).toBe(403)
    expect(
      (await acknowledge({ 'X-CSRF-Token': secret, Origin: 'https://elsewhere.example' })).status,
    ).toBe(403)
    expect((await acknowledge({ 'X-CSRF-Token': secret, Origin: monitor.url })).status).toBe(200)
    await ask('/session', { method: 'DELETE', headers: { ...headers, 'X-CSRF-Token': secret } })
    expect((await ask('/whoami', { headers })).body.error.message).toContain(
      'the session has ended',
    )
  })

  it('gives remote browsers no session over plain HTTP, unless that is allowed', async () => {
    const { views } = modelViews(5)
    const page = {
      method: 'POST',
      body: '{"token":"operators-only"}',
      headers: { Host: 'node.example:50000', Origin: 'http://node.example:50000' },
    }
    const from = async (allowInsecure: boolean) => {
      const { monitor } = await run({ ...OPEN, ...serving(views, { allowInsecure }) })
      return new Promise<readonly [number | undefined, string]>((resolve) => {
        const asking = httpRequest(
          `${monitor.url}${MANAGEMENT_ROOT}/session`,
          { method: page.method, headers: page.headers },
          (response) => {
            let text = ''
            response
              .on('data', (part) => (text += part))
              .on('end', () => resolve([response.statusCode, text]))
          },
        )
        asking.end(page.body)
      })
    }
    expect(await from(false)).toEqual([403, expect.stringContaining('HTTPS')])
    expect(await from(true)).toEqual([200, expect.stringContaining('csrf_token')])
  })

  it('gives a page without TLS no session at the same host with TLS', async () => {
    const { views } = modelViews(5)
    const { monitor } = await run({ ...OPEN, ...serving(views, { allowInsecure: true }) })
    const statusFor = (Origin: string, protocol: string) =>
      new Promise((resolve) => {
        const headers = { Host: 'node.example', Origin, 'X-Forwarded-Proto': protocol }
        httpRequest(
          `${monitor.url}${MANAGEMENT_ROOT}/session`,
          { method: 'POST', headers },
          (response) => resolve(response.resume().statusCode),
        ).end('{"token":"operators-only"}')
      })
    expect(await statusFor('https://node.example', 'https')).toBe(200)
    expect(await statusFor('http://node.example', 'http')).toBe(200)
    expect(await statusFor('http://node.example', 'https')).toBe(403)
  })

  it('rejects cross-origin requests, and requests that reach this host under a foreign host name', async () => {
    const { ask, monitor } = await run()
    expect(
      (await ask('/problems', { headers: { Origin: 'https://elsewhere.example' } })).body.error
        .message,
    ).toContain('allowed_origins')
    const status = await new Promise((resolve) => {
      httpRequest(
        `${monitor.url}${MANAGEMENT_ROOT}/problems`,
        { headers: { Host: 'rebound.example' } },
        ({ statusCode }) => resolve(statusCode),
      ).end()
    })
    expect(status).toBe(403)
  })

  it('rate-limits token guessing and excessive requests', async () => {
    const { ask } = await run(OPEN)
    const tries = await Promise.all(
      Array.from({ length: 12 }, (_, at) => ask('/whoami', bearer(`guess-${at}`))),
    )
    expect(tries.filter(({ status }) => status === 401)).toHaveLength(10)
    const last = await ask('/whoami', bearer('operators-only'))
    expect([last.status, last.body.error.code, Number(last.headers.get('retry-after'))]).toEqual([
      429,
      'rate_limited',
      expect.any(Number),
    ])
  })

  it('changes nodes only if mgmt_enabled is set, and only for the operator', async () => {
    const orders: unknown[] = []
    const drain: ManagementCommand = {
      ...{
        method: 'POST',
        path: '/node/{id}/drain',
        description: 'Takes a node out',
        permission: 'operate',
      },
      async run({ actor, body, params }) {
        orders.push([actor, params.id, body])
        return { status: 'applied' }
      },
    }
    const { views } = modelViews(5, { commands: [drain] })
    const order = { method: 'POST', body: '{"enabled":true}' }
    const { ask: askClosed } = await run({ token: 'operators-only', ...serving(views) })
    expect(
      (await askClosed('/node/a/drain', { ...order, ...bearer('operators-only') })).status,
    ).toBe(404)
    const { ask } = await run({
      token: 'operators-only',
      ...serving(views, { changesEnabled: true }),
    })
    expect((await ask('/node/a/drain', order)).status).toBe(403)
    expect(orders).toEqual([])
    expect(
      (await ask('/node/a/drain', { ...order, ...bearer('operators-only') })).body,
    ).toMatchObject({ status: 'applied' })
    expect(orders).toEqual([['monitoring_token', 'a', { enabled: true }]])
    expect((await ask('/whoami', bearer('operators-only'))).body).toMatchObject({
      changes_enabled: true,
      permissions: expect.arrayContaining(['operate']),
    })
  })
})

describe('the audit log', () => {
  it('is searched case-insensitively by text, name and address', async () => {
    const record = (id: string, more: Partial<AuditRecord>): AuditRecord => ({
      ...{ id, at: Date.now() / 1000, actor: 'ops', address: '10.0.0.7', through: null },
      ...{ outcome: 'done', text: 'queue mail was paused', subjects: [], cluster_id: null },
      ...{ undo: null, node_id: 'ws://10.0.0.7:7400', ...more },
    })
    const rows = [
      record('by text', { text: 'Records older than a year were removed' }),
      record('by name', { actor: 'Ada Lovelace' }),
      record('by address', { address: 'FE80::A' }),
    ]
    const { ask } = await run({}, { audit: async () => ({ rows, asked: 1, answered: 1 }) })
    for (const [text, id] of [
      ['records OLDER', 'by text'],
      ['Lovelace', 'by name'],
      ['lovelace', 'by name'],
      ['fe80::a', 'by address'],
    ] as const) {
      const { records } = (await ask(`/audit?text=${encodeURIComponent(text)}`)).body
      expect(records.map((one: AuditRecord) => one.id)).toEqual([id])
    }
  })
})

describe('events', () => {
  it('are replayed to a reconnecting reader: exactly those that it missed, or a gap event first', async () => {
    const { events, monitor } = await run()
    const remove = (id: string) =>
      events.publish('nodes_removed', { node_ids: [id] }, { node_id: id })
    const first = await follow(monitor)
    expect(await first.next()).toMatchObject({ type: 'hello' })
    remove('a')
    const seen = await first.next()
    expect(seen).toMatchObject({ type: 'nodes_removed', payload: { node_ids: ['a'] } })
    first.close()
    for (const id of ['b', 'c', 'd']) remove(id)

    const back = await follow(monitor, '', { 'Last-Event-ID': seen.event_id })
    expect(
      [await back.next(), await back.next(), await back.next()].map(({ node_id }) => node_id),
    ).toEqual(['b', 'c', 'd'])
    remove('e')
    expect((await back.next()).node_id).toBe('e')
    const late = await follow(monitor, '?last_event_id=01ARZ3NDEKTSV4RRFFQ69G5FAV')
    expect(await late.next()).toMatchObject({
      type: 'gap',
      payload: { oldest_event_id: seen.event_id },
    })
  })

  it('are sent once to a reader that reconnects after all readers had left', async () => {
    let observers = 0
    const { events: ring } = modelViews(1)
    const events: EventRing = {
      ...ring,
      get oldestId() {
        return ring.oldestId
      },
      observe(observer) {
        observers++
        const stop = ring.observe(observer)
        return () => {
          observers--
          stop()
        }
      },
    }
    const { monitor } = await run({}, { events })
    for (let visit = 0; visit < 3; visit++) {
      const reader = await follow(monitor)
      await reader.next()
      for (const id of ['first', 'last']) events.publish('nodes_removed', { node_ids: [id] })
      const seen = [(await reader.next()).payload, (await reader.next()).payload]
      expect(seen).toEqual([{ node_ids: ['first'] }, { node_ids: ['last'] }])
      reader.close()
      await vi.waitFor(() => expect(observers).toBe(0))
    }
  })

  it('are limited to those that the reader wants and may see', async () => {
    const { events, fabric, monitor } = await run(OPEN)
    const reader = await follow(
      monitor,
      '?type=change&type=nodes_removed',
      bearer('to-look-only').headers,
    )
    expect(await reader.next()).toMatchObject({ type: 'hello' })
    const [change] = fabric.changes
    if (change === undefined) throw new Error('the model has no changes')
    events.publish('change', { change })
    events.publish('gap', { oldest_event_id: null })
    events.publish('nodes_removed', { node_ids: ['a'] })
    expect(await reader.next()).toMatchObject({ type: 'nodes_removed' })
  })

  it('stop for a reader whose token has been revoked', async () => {
    let isValid = true
    const holder = { name: 'eve', role: 'reader', isValid: () => isValid } as const
    const { events, monitor } = await run({ ...OPEN, findHolder: async () => holder })
    const reader = await follow(monitor, '', bearer('a token of eve').headers)
    expect(await reader.next()).toMatchObject({ type: 'hello' })
    for (const id of ['before', 'meanwhile', 'after']) {
      isValid = id !== 'meanwhile'
      events.publish('nodes_removed', { node_ids: [id] })
    }
    expect((await reader.next()).payload).toEqual({ node_ids: ['before'] })
    expect((await reader.next()).payload).toEqual({ node_ids: ['after'] })
  })

  it('do not pile up for a stalled reader, which gets a gap event and then continues', async () => {
    const { events, monitor } = await run()
    const reader = await follow(monitor)
    await reader.next()
    const long = 'x'.repeat(20_000)
    for (let at = 0; at < 3_000; at++) events.publish('nodes_removed', { node_ids: [long] })
    const types = new Set<string>()
    while (!types.has('gap')) types.add((await reader.next()).type)
    events.publish('nodes_removed', { node_ids: ['last'] })
    expect((await reader.next()).payload).toEqual({ node_ids: ['last'] })
  })
})

interface Sent {
  readonly event_id: string
  readonly type: string
  readonly node_id: string | null
  readonly payload: unknown
}

/** Opens the event stream and reads it one event at a time. */
async function follow({ url }: RunningMonitor, query = '', headers: Record<string, string> = {}) {
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const { body } = await fetch(`${url}${MANAGEMENT_ROOT}/events${query}`, {
    headers,
    signal: stop.signal,
  })
  const reader = (body as ReadableStream<Uint8Array<ArrayBuffer>>)
    .pipeThrough(new TextDecoderStream())
    .getReader()
  let text = ''
  return {
    close: () => stop.abort(),
    async next(): Promise<Sent> {
      for (;;) {
        const end = text.indexOf('\n\n')
        if (end >= 0) {
          const [, data] = /^data: (.*)$/m.exec(text.slice(0, end)) ?? []
          text = text.slice(end + 2)
          if (data !== undefined) return JSON.parse(data) as Sent
          continue
        }
        const { done, value } = await reader.read()
        if (done) throw new Error('the stream has ended')
        text += value
      }
    },
  }
}

describe('the dashboard', () => {
  it('is served for every path below /ui/, runs only its own scripts, and is cached by browsers while it is current', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-page-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    mkdirSync(path.join(folder, 'assets'))
    writeFileSync(path.join(folder, 'index.html'), '<!doctype html>')
    writeFileSync(path.join(folder, 'assets', 'main-1a2b.js'), 'go()')
    const { views } = modelViews(5)
    const { monitor } = await run({
      ...OPEN,
      ...serving(views, { pageFolder: async () => folder }),
    })
    for (const address of [
      '/ui/',
      '/ui/nodes/ws%3A%2F%2F10.0.0.1%3A7400',
      '/ui/..%2f..%2fetc%2fpasswd',
    ]) {
      const { headers, text } = await answered(monitor, address)
      expect([text, headers.get('cache-control')]).toEqual(['<!doctype html>', 'no-cache'])
      expect(headers.get('content-security-policy')).toMatch(
        /^default-src 'none'; script-src 'self';/,
      )
    }
    const script = await answered(monitor, '/ui/assets/main-1a2b.js')
    expect([script.text, script.headers.get('cache-control')]).toEqual([
      'go()',
      expect.stringContaining('immutable'),
    ])
    expect((await answered(monitor, '/ui/assets/main-0000.js')).status).toBe(404)
    const tag = script.headers.get('etag') as string
    expect(
      (await answered(monitor, '/ui/assets/main-1a2b.js', { headers: { 'If-None-Match': tag } }))
        .status,
    ).toBe(304)
  })
})
