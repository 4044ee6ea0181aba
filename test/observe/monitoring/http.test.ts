import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import { MonitorListenError } from '../../../src/observe/http-api/errors.ts'
import { fakeAlert, fakeSystem, fakeUnified, fakeViews } from './fake-views.ts'
import { neededQuery, runMonitor } from './running.ts'

const CORS = [
  'access-control-allow-origin',
  'access-control-allow-methods',
  'access-control-allow-headers',
]

describe('the monitoring service', () => {
  it('identifies itself at its root, without a status field', async () => {
    const { json, service } = await runMonitor()
    const { body, status } = await json('/')
    expect(status).toBe(200)
    expect(body).toMatchObject({
      service: 'MPREG Federation Monitoring',
      cluster_id: 'golden',
      federation_mode: 'strict_isolation',
      monitoring_port: service.port,
    })
    expect(body.endpoints).not.toEqual([])
    expect(body).not.toHaveProperty('status')
  })

  it('lists every path, and each one answers', async () => {
    const { get, json } = await runMonitor()
    const { body } = await json('/endpoints')
    const endpoints = body.endpoints as { path: string; method: string; description: string }[]
    expect(body.total_endpoints).toBe(endpoints.length)
    const paths = endpoints.map(({ path }) => path)
    expect(paths).toEqual(
      expect.arrayContaining([
        '/',
        '/health',
        '/metrics',
        '/topology',
        '/config',
        '/transport/endpoints',
        '/dns/metrics',
      ]),
    )
    for (const { description, method, path } of endpoints) {
      expect(description).not.toBe('')
      if (method !== 'GET') continue
      const asked = path.replace('{cluster_id}', 'golden').replace('{id}', 'u-1')
      const response = await get(`${asked}${neededQuery(path, 'golden')}`)
      // Profiles and heap snapshots always require the token.
      expect(path.startsWith('/debug/') ? [403] : [200, 404, 503], asked).toContain(response.status)
      expect(response.headers.get('x-monitoring-system'), asked).toBe('MPREG-Federation-Monitor')
    }
  })

  it('times every response, and omits the CORS headers when they are turned off', async () => {
    const open = await (await runMonitor()).get('/health')
    expect(Number(open.headers.get('x-response-time-ms'))).toBeGreaterThan(0)
    for (const name of CORS) expect(open.headers.has(name), name).toBe(true)

    const closed = await (await runMonitor({}, { cors: false })).get('/health')
    expect(Number(closed.headers.get('x-response-time-ms'))).toBeGreaterThan(0)
    for (const name of CORS) expect(closed.headers.has(name), name).toBe(false)
    const { federation_health: health } = (await closed.json()) as {
      federation_health: { overall_status: string; health_score: number }
    }
    expect(['healthy', 'degraded', 'critical', 'unavailable']).toContain(health.overall_status)
    expect(health.health_score).toBeGreaterThanOrEqual(0)
    expect(health.health_score).toBeLessThanOrEqual(1)
  })

  it('knows its own cluster and no other', async () => {
    const { json } = await runMonitor()
    expect((await json('/health/clusters/golden')).body).toMatchObject({
      status: 'ok',
      cluster: { cluster_id: 'golden' },
    })
    const ghost = await json('/health/clusters/ghost')
    expect(ghost.status).toBe(404)
    expect(ghost.body).toMatchObject({ status: 'error', message: 'Cluster ghost not found' })
    expect(await json('/performance/clusters/ghost')).toMatchObject({ status: 404 })
  })

  it('returns null for a system that the node does not have', async () => {
    const { json } = await runMonitor()
    expect((await json('/metrics/rpc')).body).toMatchObject({
      system: 'rpc',
      metrics: fakeSystem('rpc'),
    })
    expect((await json('/metrics/queue')).body).toMatchObject({
      status: 'ok',
      system: 'queue',
      metrics: null,
    })
    expect((await json('/metrics/federation')).body).toMatchObject({ system: 'federation' })
  })

  it('shows all systems in one response', async () => {
    const { json } = await runMonitor()
    const { unified_metrics: unified } = (await json('/metrics/unified')).body as {
      unified_metrics: Record<string, Record<string, number>>
    }
    expect(unified).toEqual(fakeUnified())
    const {
      systems_critical = 0,
      systems_degraded = 0,
      systems_healthy = 0,
      systems_unavailable = 0,
    } = unified.overall_health ?? {}
    expect(systems_healthy + systems_degraded + systems_critical + systems_unavailable).toBe(6)
  })

  it('validates the parameters of a time series and lists the valid values', async () => {
    const { json } = await runMonitor()
    const { body } = await json('/metrics/timeseries?metric=health_score&duration=1&resolution=1')
    expect(body).toMatchObject({ metric: 'health_score', duration_hours: 1, resolution_minutes: 1 })
    expect(body.data_points).toBe((body.data as unknown[]).length)
    for (const query of [
      'duration=abc',
      'duration=0',
      'resolution=-1',
      'duration=1.5',
      'metric=latency',
    ]) {
      const refused = await json(`/metrics/timeseries?${query}`)
      expect(refused, query).toMatchObject({ status: 400, body: { status: 'error' } })
      expect(refused.body.message).toMatch(/^Invalid parameter: /)
    }
    expect((await json('/metrics/timeseries?metric=latency')).body.valid).toContain('latency_ms')
  })

  it('shows the latest log lines that match the query', async () => {
    const asked: unknown[] = []
    const line = {
      timestamp: 1,
      level: 'WARNING',
      scope: 'fabric.gossip',
      message: 'no peer answered',
    } as const
    const log = {
      ...fakeViews().log,
      lines: (query: unknown) => [asked.push(query), line].slice(1) as [typeof line],
    }
    const { json } = await runMonitor({ log })
    expect((await json('/log/lines')).body).toMatchObject({ status: 'ok', lines: [line] })
    await json('/log/lines?scope=fabric.gossip&level=warning&limit=1000')
    expect(asked).toEqual([
      { limit: 200 },
      { scope: 'fabric.gossip', level: 'WARNING', limit: 1000 },
    ])
    for (const query of ['level=loud', 'limit=0', 'limit=1001'])
      expect((await json(`/log/lines?${query}`)).status, query).toBe(400)
    expect((await json('/log/lines?level=loud')).body.valid).toContain('WARNING')
  })

  it('explains a route, or says which parameter is missing', async () => {
    const { json } = await runMonitor()
    expect(await json('/routing/trace')).toEqual({
      status: 400,
      body: { status: 'error', message: 'destination required' },
    })
    const { body } = await json('/routing/trace?destination=b&avoid=x,%20y,')
    expect(body).toMatchObject({
      avoid_clusters: ['x', 'y'],
      trace: { candidates: [], selected: null },
    })
    expect(body.trace).not.toHaveProperty('link_state_hint')
  })

  it('shows no link-state data when there is none', async () => {
    const { json } = await runMonitor()
    const expected = {
      status: 503,
      body: { status: 'error', message: 'link-state status not available' },
    }
    expect(await json('/routing/link-state')).toEqual(expected)
  })

  it('hides an acknowledged alert, and rejects invalid acknowledgements', async () => {
    const { json } = await runMonitor()
    const acknowledge = (body: string) => json('/alerts/acknowledge', { method: 'POST', body })
    expect(await acknowledge('{}')).toEqual({
      status: 400,
      body: { status: 'error', message: 'alert_id required' },
    })
    expect(await acknowledge('{"alert_id":"x"}')).toMatchObject({
      status: 404,
      body: { message: 'alert not found', valid: [fakeAlert.alert_id] },
    })
    expect(await acknowledge('{ not json')).toMatchObject({
      status: 400,
      body: { status: 'error' },
    })
    expect((await json('/alerts')).body).toMatchObject({
      alert_count: 1,
      severity_breakdown: { critical: 0, error: 0, warning: 1, info: 0 },
    })

    const done = await acknowledge(JSON.stringify({ alert_id: fakeAlert.alert_id }))
    expect(done).toMatchObject({
      status: 200,
      body: { message: `Alert ${fakeAlert.alert_id} acknowledged`, alert_id: fakeAlert.alert_id },
    })
    expect((await json('/alerts')).body).toMatchObject({ active_alerts: [], alert_count: 0 })
  })

  it('answers GETs but refuses acknowledgements if alerting is not configured', async () => {
    const { json } = await runMonitor({ alerts: undefined as never })
    expect((await json('/alerts')).body).toMatchObject({ active_alerts: [], alert_count: 0 })
    const refused = await json('/alerts/acknowledge', { method: 'POST', body: '{"alert_id":"x"}' })
    expect(refused).toEqual({
      status: 503,
      body: { status: 'error', message: 'alerting not configured' },
    })
  })

  it('shows at most the latest hundred transport requests', async () => {
    const { json } = await runMonitor()
    const results = (await json('/metrics/transport')).body.correlation_results as {
      correlation_id: string
    }[]
    expect(results).toHaveLength(100)
    expect(results.at(-1)?.correlation_id).toBe('c-119')
  })

  it('changes the log level, and rejects other changes', async () => {
    const { json } = await runMonitor()
    const post = (body: unknown) => json('/log', { method: 'POST', body: JSON.stringify(body) })
    expect((await post({ level: 'debug' })).body).toMatchObject({
      log: { level: 'DEBUG', debug_scopes: [] },
    })
    expect((await post({ debug_scopes: ['fabric.gossip'] })).body).toMatchObject({
      log: { level: 'DEBUG', debug_scopes: ['fabric.gossip'] },
    })
    expect(await post({ level: 'loud' })).toMatchObject({
      status: 400,
      body: { valid: expect.arrayContaining(['INFO']) },
    })
    expect(await post([])).toMatchObject({ status: 400 })
    expect(await post({ debug_scopes: 'all' })).toMatchObject({ status: 400 })
  })

  it('explains what it knows, and says so when it knows nothing', async () => {
    const { json } = await runMonitor()
    expect((await json('/explain/function?name=echo')).body).toMatchObject({
      name: 'echo',
      explanation: { chosen: 'ws://127.0.0.1:9000' },
    })
    const asked =
      'version_constraint=%3E%3D2&resources=gpu,%20cpu&function_id=e&target_cluster=beta'
    expect((await json(`/explain/function?name=echo&${asked}`)).body).toMatchObject({
      explanation: {
        question: {
          version_constraint: '>=2',
          resources: ['gpu', 'cpu'],
          function_id: 'e',
          target_cluster: 'beta',
        },
      },
    })
    expect(await json('/explain/function?name=nope')).toMatchObject({ status: 404 })
    expect(await json('/explain/function')).toEqual({
      status: 400,
      body: { status: 'error', message: 'name required' },
    })
    expect((await json('/timelines/u-1')).body).toMatchObject({
      id: 'u-1',
      events: [{ event_type: 'request_start' }],
    })
  })
})

describe('probes for load balancers', () => {
  it('distinguish readiness from liveness', async () => {
    const readiness = {
      ready: false,
      checks: [{ name: 'listening', ok: false, detail: 'not yet' }],
    }
    const { json } = await runMonitor({ readiness: () => readiness })
    for (const path of ['/health/live', '/livez'])
      expect(await json(path)).toMatchObject({ status: 200, body: { live: true } })
    for (const path of ['/health/ready', '/readyz'])
      expect(await json(path)).toMatchObject({ status: 503, body: readiness })
  })
})

describe('HTTP conventions', () => {
  it('answer an unknown path in JSON, with the usual headers and the closest known path', async () => {
    const { get } = await runMonitor()
    const response = await get('/helth')
    expect(response.status).toBe(404)
    expect(response.headers.get('access-control-allow-origin')).toBe('*')
    expect(response.headers.get('x-monitoring-system')).toBe('MPREG-Federation-Monitor')
    expect(await response.json()).toMatchObject({
      status: 'error',
      message: expect.stringContaining('/health'),
      valid: expect.arrayContaining(['/health']),
    })
  })

  it('answer a wrong method with the allowed ones', async () => {
    const { get } = await runMonitor()
    const response = await get('/health', { method: 'POST', body: 'whatever' })
    expect(response.status).toBe(405)
    expect(response.headers.get('allow')).toBe('GET, HEAD, OPTIONS')
    expect(Number(response.headers.get('x-response-time-ms'))).toBeGreaterThan(0)
    expect(await response.json()).toMatchObject({ status: 'error', valid: ['GET', 'HEAD'] })
    const wrong = await get('/alerts/acknowledge')
    expect([wrong.status, wrong.headers.get('allow')]).toEqual([405, 'POST, OPTIONS'])
  })

  it('reject a parameter that a path does not accept, and list those that it does', async () => {
    const { json } = await runMonitor()
    const misspelt = await json('/metrics/timeseries?metrics=health_score&duration=2')
    expect(misspelt).toEqual({
      status: 400,
      body: {
        status: 'error',
        message:
          'unknown parameter "metrics"; did you mean "metric"? /metrics/timeseries takes metric, duration, resolution',
        valid: ['metric', 'duration', 'resolution'],
      },
    })
    expect(await json('/alerts?severity=critical')).toEqual({
      status: 400,
      body: { status: 'error', message: 'unknown parameter "severity"; /alerts takes none' },
    })
    expect(await json('/health/clusters/golden?detail')).toMatchObject({ status: 400 })
    expect(
      await json('/alerts/acknowledge?alert_id=x', { method: 'POST', body: '{}' }),
    ).toMatchObject({ status: 400 })
    expect(await json('/routing/trace?destination=b&destination=c')).toMatchObject({ status: 200 })
  })

  it('accept probes with any parameters that a load balancer adds', async () => {
    const { get } = await runMonitor()
    for (const path of ['/livez', '/readyz', '/health/live', '/health/ready'])
      expect((await get(`${path}?_=1`)).status, path).toBe(200)
  })

  it('require the token before they reveal the valid parameters', async () => {
    const { get } = await runMonitor({}, { host: '0.0.0.0', token: 'secret', tokenRequired: true })
    expect((await get('/metrics/timeseries?x=1')).status).toBe(401)
  })

  it('support HEAD wherever GET is supported', async () => {
    const { get } = await runMonitor()
    for (const path of ['/health', '/metrics/prometheus', '/health/clusters/golden']) {
      const response = await get(path, { method: 'HEAD' })
      expect([response.status, await response.text()], path).toEqual([200, ''])
    }
  })

  it('support CORS preflight requests', async () => {
    const { get } = await runMonitor()
    const response = await get('/alerts/acknowledge', { method: 'OPTIONS' })
    expect(response.status).toBe(204)
    for (const name of CORS) expect(response.headers.has(name), name).toBe(true)
    expect((await get('/nothing', { method: 'OPTIONS' })).status).toBe(404)
  })

  it('reject an oversized body with a JSON error', async () => {
    const { json } = await runMonitor()
    const refused = await json('/log', {
      method: 'POST',
      body: JSON.stringify({ level: 'x'.repeat(100_000) }),
    })
    expect(refused).toMatchObject({ status: 413, body: { status: 'error' } })
  })

  it('turn a failing view into 500 and keep serving', async () => {
    const { json } = await runMonitor({
      connections() {
        throw new Error('the table is gone')
      },
    })
    expect(await json('/metrics/connections')).toEqual({
      status: 500,
      body: { status: 'error', message: 'the table is gone' },
    })
    expect((await json('/metrics/rpc')).status).toBe(200)
  })

  it('reject a URL that cannot be decoded', async () => {
    const { json } = await runMonitor()
    expect(await json('/health/clusters/%ff')).toMatchObject({
      status: 400,
      body: { status: 'error' },
    })
  })

  it('accept cluster ids of any length that fits into a URL', async () => {
    const { json } = await runMonitor()
    const long = 'c'.repeat(500)
    expect(await json(`/health/clusters/${long}`)).toMatchObject({
      status: 404,
      body: { message: `Cluster ${long} not found` },
    })
  })

  it('record response times by route, not by path', async () => {
    const { get } = await runMonitor()
    for (let at = 0; at < 20; at++) await get(`/health/clusters/ghost-${at}`)
    await get('/nowhere')
    const text = await (await get('/metrics/prometheus')).text()
    const routes = text.match(/^mpreg_monitor_request_duration_seconds_count.*$/gm)
    expect(routes).toEqual([
      'mpreg_monitor_request_duration_seconds_count{route="/health/clusters/{cluster_id}"} 20',
      'mpreg_monitor_request_duration_seconds_count{route="unmatched"} 1',
    ])
  })
})

describe('content negotiation for metrics', () => {
  it('returns JSON to every client except a scraper', async () => {
    const { get } = await runMonitor()
    const typeFor = async (accept: string, path = '/metrics') =>
      (await get(path, { headers: { accept } })).headers.get('content-type')
    expect(await typeFor('*/*')).toBe('application/json; charset=utf-8')
    expect(await typeFor('text/html,text/plain,*/*;q=0.8')).toBe('application/json; charset=utf-8')
    expect(await typeFor('text/plain;version=0.0.4;q=0.5,*/*;q=0.1')).toBe(
      'text/plain; version=0.0.4; charset=utf-8',
    )
    const openmetrics =
      'application/openmetrics-text;version=1.0.0;q=0.6,text/plain;version=0.0.4;q=0.5'
    expect(await typeFor(openmetrics)).toBe(
      'application/openmetrics-text; version=1.0.0; charset=utf-8',
    )
    expect(await typeFor('*/*', '/metrics/prometheus')).toBe(
      'text/plain; version=0.0.4; charset=utf-8',
    )
  })

  it('ends OpenMetrics output with the EOF marker', async () => {
    const { get } = await runMonitor()
    const response = await get('/metrics', { headers: { accept: 'application/openmetrics-text' } })
    expect((await response.text()).endsWith('\n# EOF\n')).toBe(true)
  })
})

describe('the OpenAPI document', () => {
  it('lists every path of the index with its response', async () => {
    const { json } = await runMonitor()
    const { body } = await json('/openapi.json')
    expect(body.openapi).toBe('3.1.0')
    const paths = body.paths as Record<
      string,
      Record<string, { responses?: Record<string, { content?: object }> }>
    >
    const { endpoints } = (await json('/endpoints')).body as {
      endpoints: { path: string; method: string }[]
    }
    for (const { method, path } of endpoints)
      expect(paths[path]?.[method.toLowerCase()], `${method} ${path}`).toBeDefined()
    const health = JSON.stringify(paths['/health']?.get?.responses?.['200'])
    expect(health).toContain('cross_cluster_latency_p95_ms')
    expect(Object.keys(paths['/health'] ?? {})).toEqual(['get'])
  })
})

describe('listening', () => {
  it('fails if another process has the port, and says what to do', async () => {
    const taken = await takenPort()
    const failure = await runMonitor({}, { port: taken }).catch((error: unknown) => error)
    expect(failure).toBeInstanceOf(MonitorListenError)
    expect((failure as Error).message).toMatch(
      new RegExp(`127\\.0\\.0\\.1 port ${taken}: .*another monitoring_port`),
    )
  })

  it('picks another port if that port was not explicitly requested', async () => {
    const taken = await takenPort()
    const { json, service } = await runMonitor({}, { port: taken, isPortFree: true })
    expect(service.port).not.toBe(taken)
    expect((await json('/')).body.monitoring_port).toBe(service.port)
  })

  it.for([
    ['silent connections', ''],
    ['unfinished requests', 'GET /livez HTTP/1.1\r\n'],
  ])('recovers soon after %s have taken all connection slots', async ([, sent = '']) => {
    const { get, service } = await runMonitor()
    const taken: Socket[] = []
    onTestFinished(() => {
      for (const socket of taken) socket.destroy()
    })
    // A burst would overflow the kernel's backlog, so that the server might accept too few of them.
    for (let count = 0; count < 512; count++) {
      const socket = await openSocket(service.port)
      taken.push(socket.resume())
      socket.write(sent)
    }
    const answered = () =>
      get('/livez', { signal: AbortSignal.timeout(500) })
        .then(({ status }) => status)
        .catch(() => 0)
    await expect.poll(answered).toBe(200)
    // The server must have made room, because it has no further slot.
    await expect.poll(() => taken.some((socket) => socket.destroyed)).toBe(true)
  })

  it('reclaims the slots of idle keep-alive connections', async () => {
    const { get, service } = await runMonitor()
    const kept = await Promise.all(Array.from({ length: 512 }, () => openSocket(service.port)))
    onTestFinished(() => {
      for (const socket of kept) socket.destroy()
    })
    const answers = kept.map((socket) => once(socket, 'data'))
    for (const socket of kept) socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await Promise.all(answers)
    const answered = () =>
      get('/livez')
        .then(({ status }) => status)
        .catch(() => 0)
    await expect.poll(answered).toBe(200)
  })

  it('says which address it cannot listen on', async () => {
    const failure = await runMonitor({}, { host: '203.0.113.7' }).catch((error: unknown) => error)
    expect(failure).toBeInstanceOf(MonitorListenError)
    expect(failure).toMatchObject({
      code: 'MONITOR_LISTEN',
      message: expect.stringContaining('203.0.113.7'),
    })
  })

  it('stops at once, even with clients connected', async () => {
    const { get, service } = await runMonitor()
    await get('/health')
    await service.stop()
    await service.stop()
    await expect(get('/health')).rejects.toThrow()
  })

  it('stops even if a request is incomplete or still unanswered', async () => {
    const { service } = await runMonitor()
    const half = connect(service.port, '127.0.0.1')
    half.write('GET /health HTTP/1.1\r\n')
    // The connection may be closed with or without an error.
    half.on('error', () => {})
    const ended = new Promise((resolve) => half.on('close', resolve))
    await once(half, 'connect')
    await service.stop()
    await ended
  })
})

describe('tokens', () => {
  it('protect every change to the node, even on loopback', async () => {
    const { json } = await runMonitor({}, { token: 'secret', tokenRequired: true })
    expect((await json('/health')).status).toBe(200)
    const body = JSON.stringify({ level: 'DEBUG' })
    expect(await json('/log', { method: 'POST', body })).toMatchObject({
      status: 401,
      body: { status: 'error' },
    })
    expect(
      await json('/log', { method: 'POST', body, headers: { authorization: 'Bearer secret' } }),
    ).toMatchObject({ status: 200 })
  })

  it('protect everything except the probes beyond loopback', async () => {
    const { get, json } = await runMonitor(
      {},
      { host: '0.0.0.0', token: 'secret', tokenRequired: true },
    )
    const refused = await get('/health')
    expect([refused.status, refused.headers.get('www-authenticate')]).toEqual([401, 'Bearer'])
    expect((await get('/livez')).status).toBe(200)
    expect(await json('/health', { headers: { authorization: 'Bearer secret' } })).toMatchObject({
      status: 200,
    })
    expect(
      (await get('/log', { method: 'OPTIONS' })).headers.get('access-control-allow-headers'),
    ).toBe('Content-Type, Authorization')
  })
})

async function takenPort(): Promise<number> {
  const other = createServer()
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void other.close())
  return (other.address() as AddressInfo).port
}

async function openSocket(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1')
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}
