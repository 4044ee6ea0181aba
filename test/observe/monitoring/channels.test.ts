import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { describe, expect, it, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import {
  type AlertBackendName,
  type AlertNotification,
  type ChannelConfig,
  clusterRule,
  consoleChannel,
  webhookChannel,
} from '../../../src/core/telemetry/index.ts'
import type { Alert } from '../../../src/core/wire/index.ts'
import { ApplicationServers } from '../../../src/node/preload/application-servers.ts'
import { createBackground } from '../../../src/node/preload/background.ts'
import { Notifier } from '../../../src/observe/diagnosis/alerts/notifier.ts'
import { createAlertBackends } from '../../../src/observe/diagnosis/channels/index.ts'
import { mintCertificate } from '../../core/transport/mint-certificate.ts'
import { lacksProgram } from '../../support/installed-programs.ts'
import { httpSink } from './http-sink.ts'
import { smtpSink } from './smtp-sink.ts'

const alert: Alert = {
  alert_id: 'eu_avg_latency_ms_error',
  severity: 'error',
  metric_name: 'avg_latency_ms',
  current_value: 612.5,
  threshold_value: 500,
  cluster_id: 'eu',
  node_id: null,
  timestamp: 1_700_000_000,
  message: 'High latency in cluster eu: 612.5ms',
  resolved: false,
}

const plain: AlertNotification = {
  channel_id: 'here',
  action: 'trigger',
  alert,
  aggregate: null,
  subject: 'ALERT: ERROR - avg_latency_ms',
  body: 'High latency',
  templated: false,
}
const templated: AlertNotification = { ...plain, templated: true }

const printed: string[] = []
const backends = createAlertBackends((record) => printed.push(`${record}\n`) > 0)

function send(
  name: AlertBackendName,
  config: ChannelConfig,
  notification = plain,
  signal = new AbortController().signal,
) {
  return backends[name].send(notification, config, signal)
}

const json = ({ text }: { text: string }): unknown => JSON.parse(text)

describe('the webhook channel', () => {
  it('posts the ten fields of the alert, plus formatted text if there is a template', async () => {
    await using sink = await httpSink()
    const config = { webhook_url: `${sink.url}/hook?x=1`, headers: { Authorization: 'Bearer abc' } }
    expect(await send('webhook', config)).toEqual({
      success: true,
      code: 200,
      message: 'ok',
      retriable: false,
    })
    await send('webhook', config, templated)
    expect(sink.posted[0]).toMatchObject({
      method: 'POST',
      path: '/hook?x=1',
      headers: { 'content-type': 'application/json', authorization: 'Bearer abc' },
    })
    expect(sink.posted.map(json)).toEqual([
      alert,
      {
        ...alert,
        formatted_subject: 'ALERT: ERROR - avg_latency_ms',
        formatted_body: 'High latency',
      },
    ])
  })

  it('distinguishes a temporary server error, which is retriable, from a refusal', async () => {
    await using sink = await httpSink()
    sink.answerWith(
      { status: 503, text: 'busy' },
      { status: 404, text: 'x'.repeat(100_000) },
      { status: 302, headers: { location: '/' } },
    )
    const config = { webhook_url: sink.url }
    expect(await send('webhook', config)).toEqual({
      success: false,
      code: 503,
      message: 'busy',
      retriable: true,
    })
    expect(await send('webhook', config)).toEqual({
      success: false,
      code: 404,
      message: 'x'.repeat(500),
      retriable: false,
    })
    expect(await send('webhook', config)).toMatchObject({
      success: false,
      code: 302,
      message: expect.stringContaining('redirects are not followed'),
    })
    expect(sink.posted).toHaveLength(3)
  })

  it('reads how long to wait before a retry, in seconds or as a date from the server', async () => {
    await using sink = await httpSink()
    const date = 'Tue, 01 Jan 2030 00:00:00 GMT'
    sink.answerWith(
      { status: 429, headers: { 'retry-after': '7' } },
      { status: 503, headers: { 'retry-after': 'Tue, 01 Jan 2030 00:00:09 GMT', date } },
      { status: 429, headers: { 'retry-after': 'soon' } },
    )
    const config = { webhook_url: sink.url }
    expect(await send('webhook', config)).toMatchObject({
      code: 429,
      retriable: true,
      retryAfterMs: 7_000,
    })
    expect(await send('webhook', config)).toMatchObject({
      code: 503,
      retriable: true,
      retryAfterMs: 9_000,
    })
    expect(await send('webhook', config)).toEqual({
      success: false,
      code: 429,
      message: '',
      retriable: true,
    })
  })

  it('reports why there was no response, and stops when it is aborted', async () => {
    const sink = await httpSink()
    sink.answerWith('never')
    const giveUp = new AbortController()
    const waiting = send('webhook', { webhook_url: sink.url }, plain, giveUp.signal)
    giveUp.abort()
    expect(await waiting).toMatchObject({ success: false, code: null, retriable: true })
    await sink[Symbol.asyncDispose]()
    const refused = await send('webhook', { webhook_url: sink.url })
    expect(refused).toMatchObject({
      success: false,
      code: null,
      retriable: true,
      message: expect.stringContaining('ECONNREFUSED'),
    })
  })

  it('treats a request that cannot be built as a failed delivery', async () => {
    expect(await send('webhook', {})).toEqual({
      success: false,
      code: null,
      message: 'webhook_url is required',
      retriable: false,
    })
    expect(await send('webhook', { webhook_url: 'ftp://a.test/' })).toMatchObject({
      success: false,
      retriable: false,
    })
    expect(
      await send('webhook', { webhook_url: 'http://a.test/', headers: { a: 'b\nc' } }),
    ).toMatchObject({
      success: false,
      retriable: false,
    })
  })
})

describe('the Slack channel', () => {
  it('sends an attachment in the colour of the severity, or the output of the template', async () => {
    await using sink = await httpSink()
    const config = { webhook_url: sink.url }
    await send('slack', config, { ...plain, alert: { ...alert, cluster_id: '<!channel>' } })
    await send('slack', config, templated)
    await send('slack', config, { ...templated, body: '{"text":"hello","blocks":[]}' })
    expect(sink.posted.map(json)).toEqual([
      {
        attachments: [
          {
            color: 'danger',
            title: 'ERROR: avg_latency_ms',
            fields: [
              { title: 'Cluster', value: '&lt;!channel&gt;', short: true },
              { title: 'Metric', value: 'avg_latency_ms', short: true },
              { title: 'Current Value', value: '612.5', short: true },
              { title: 'Threshold', value: '500', short: true },
              { title: 'Message', value: 'High latency in cluster eu: 612.5ms', short: false },
            ],
            ts: 1_700_000_000,
          },
        ],
      },
      { text: 'High latency' },
      { text: 'hello', blocks: [] },
    ])
  })

  it('treats only status 200 as success', async () => {
    await using sink = await httpSink()
    sink.answerWith({ status: 202 })
    expect(await send('slack', { webhook_url: sink.url })).toMatchObject({
      success: false,
      code: 202,
    })
  })
})

describe('the Discord channel', () => {
  it('sends at most 2000 characters, and triggers no mentions', async () => {
    await using sink = await httpSink()
    sink.answerWith({ status: 204 })
    const outcome = await send(
      'discord',
      { webhook_url: sink.url },
      { ...plain, body: '@everyone '.repeat(500) },
    )
    expect(outcome).toMatchObject({ success: true, code: 204 })
    const { content, allowed_mentions } = json(sink.posted[0] as { text: string }) as {
      content: string
      allowed_mentions: unknown
    }
    expect(content).toHaveLength(2_000)
    expect(content).toMatch(/^\*\*ALERT: ERROR - avg_latency_ms\*\*\n@everyone/)
    expect(allowed_mentions).toEqual({ parse: [] })
  })
})

describe('the PagerDuty channel', () => {
  it('opens an incident under the id of the alert, and resolves the same incident', async () => {
    await using sink = await httpSink()
    sink.answerWith({ status: 202, text: '{"status":"success"}' })
    const config = { routing_key: 'key', events_url: sink.url }
    expect(await send('pagerduty', config)).toMatchObject({ success: true, code: 202 })
    await send('pagerduty', config, { ...plain, action: 'resolve' })
    expect(sink.posted.map(json)).toEqual([
      {
        routing_key: 'key',
        event_action: 'trigger',
        dedup_key: alert.alert_id,
        payload: {
          summary: alert.message,
          source: 'eu',
          severity: 'error',
          timestamp: '2023-11-14T22:13:20.000Z',
          class: 'avg_latency_ms',
          custom_details: alert,
        },
      },
      { routing_key: 'key', event_action: 'resolve', dedup_key: alert.alert_id },
    ])
  })

  it('keeps the incidents of different nodes apart, and merges those about the same node', async () => {
    await using sink = await httpSink()
    const config = { routing_key: 'key', events_url: sink.url }
    const about = (node: string, node_id: string | null = null) => ({
      ...plain,
      node,
      alert: { ...alert, node_id },
    })
    const long = `ws://${'x'.repeat(300)}:1`
    for (const notification of [
      about('ws://a:1'),
      about('ws://b:1'),
      about('ws://a:1', 'ws://c:1'),
      about('ws://b:1', 'ws://c:1'),
      about(long),
    ])
      await send('pagerduty', config, notification)
    const events = sink.posted.map(json) as { dedup_key: string; payload: { source: string } }[]
    expect(events.map(({ payload }) => payload.source)).toEqual([
      'ws://a:1',
      'ws://b:1',
      'ws://c:1',
      'ws://c:1',
      long,
    ])
    const [a, b, byA, byB, ofLong] = events.map(({ dedup_key }) => dedup_key)
    expect(new Set([a, b, byA, ofLong]).size).toBe(4)
    expect(byB).toBe(byA)
    expect(ofLong?.length).toBeLessThanOrEqual(255)
  })

  it('needs a routing key', async () => {
    expect(await send('pagerduty', {})).toMatchObject({
      success: false,
      message: 'routing_key is required',
    })
  })
})

describe('the console channel', () => {
  it('prints a framed block without terminal control characters', async () => {
    printed.length = 0
    expect(await send('console', {}, { ...plain, body: 'first\nsecond \u001b[2J' })).toMatchObject({
      success: true,
      code: 200,
    })
    const frame = '='.repeat(72)
    const block = [
      frame,
      'ALERT NOTIFICATION [here]',
      plain.subject,
      '-'.repeat(72),
      'first',
      'second \\u001b[2J',
      frame,
      '',
    ]
    expect(printed.join('')).toBe(block.join('\n'))
  })
})

describe('a console that has lost its reader', () => {
  it('causes a failed delivery, and nothing else', async () => {
    const { console } = createAlertBackends(() => false)
    const outcome = await console.send(plain, {}, new AbortController().signal)
    expect(outcome).toMatchObject({ success: false, retriable: false })
  })
})

describe('the file channel', () => {
  it.skipIf(lacksProgram('mkfifo'))('appends one line of JSON for each notification', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'mpreg-alerts-'))
    try {
      const path = join(folder, 'alerts.jsonl')
      await send('file', { path })
      expect(await send('file', { path }, { ...plain, body: 'two\nlines' })).toMatchObject({
        success: true,
      })
      const lines = (await readFile(path, 'utf8')).trimEnd().split('\n')
      expect(lines.map((line) => JSON.parse(line))).toMatchObject([
        { channel_id: 'here', action: 'trigger', ...alert, body: 'High latency' },
        { body: 'two\nlines' },
      ])
      expect(await send('file', { path: join(folder, 'missing', 'a') })).toMatchObject({
        success: false,
        message: expect.stringContaining('ENOENT'),
        retriable: true,
      })
      const pipe = join(folder, 'pipe')
      execFileSync('mkfifo', [pipe])
      expect(await send('file', { path: pipe }), 'a pipe without a reader').toMatchObject({
        success: false,
        retriable: true,
      })
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})

it('delivers from a node that only watches, through sockets that it has handed over', async () => {
  await using web = await httpSink()
  await using mail = await smtpSink()
  const background = createBackground(new ApplicationServers())
  const added = vi.spyOn(background, 'addSocket')
  const configs = {
    webhook: { webhook_url: web.url },
    pagerduty: { routing_key: 'key', events_url: web.url },
    email: {
      ...{ smtp_server: '127.0.0.1', smtp_port: mail.port, use_tls: false },
      ...{ sender: 'mpreg@a.test', recipient: 'ops@a.test' },
    },
  }
  for (const [name, config] of Object.entries(configs)) {
    const backend = backends[name as AlertBackendName]
    const outcome = await backend.send(plain, config, new AbortController().signal, background)
    expect(outcome).toMatchObject({ success: true })
  }
  expect([web.posted.length, mail.mails.length, added.mock.calls.length]).toEqual([2, 1, 3])
  expect(JSON.parse(web.posted[0]?.text ?? '')).toMatchObject(alert)
})

describe('the mail channel', () => {
  const addresses = {
    smtp_server: '127.0.0.1',
    sender: 'mpreg@a.test',
    recipients: ['ops@a.test', 'lead@a.test'],
  }

  it('sends plain text to every recipient', async () => {
    await using sink = await smtpSink()
    const outcome = await send('email', { ...addresses, smtp_port: sink.port, use_tls: false })
    expect(outcome).toMatchObject({ success: true, code: 250 })
    expect(sink.mails).toMatchObject([
      { from: 'mpreg@a.test', to: ['ops@a.test', 'lead@a.test'], isEncrypted: false },
    ])
    expect(sink.mails[0]?.source).toMatch(/Subject: ALERT: ERROR - avg_latency_ms\r\n/)
    expect(sink.mails[0]?.source).toMatch(/Content-Type: text\/plain[\s\S]*High latency/)
  })

  it('encrypts with STARTTLS and logs in if it trusts the certificate', async () => {
    const ca = mintCertificate({ name: 'Mail CA', isCa: true })
    const { certPem, keyPem } = mintCertificate({
      name: 'localhost',
      issuer: ca,
      dnsNames: ['localhost'],
    })
    const onAuth = (
      auth: { username?: string; password?: string },
      _: unknown,
      done: (error: Error | null, answer?: object) => void,
    ) =>
      auth.password === 'good' ? done(null, { user: auth.username }) : done(new Error('go away'))
    await using sink = await smtpSink({
      cert: certPem,
      key: keyPem,
      disabledCommands: [],
      authOptional: false,
      onAuth,
    } as object)
    const config = {
      ...addresses,
      smtp_server: 'localhost',
      smtp_port: sink.port,
      username: 'mpreg',
      password: 'good',
    }

    const untrusted = await send('email', config)
    expect(untrusted).toMatchObject({ success: false, code: null })
    expect(sink.mails).toEqual([])

    const trusted = getCACertificates('default')
    setDefaultCACertificates([...trusted, ca.certPem])
    try {
      expect(await send('email', config)).toMatchObject({ success: true, code: 250 })
      expect(await send('email', { ...config, password: 'bad' })).toMatchObject({
        success: false,
        code: 535,
        retriable: false,
      })
    } finally {
      setDefaultCACertificates(trusted)
    }
    expect(sink.mails).toMatchObject([{ user: 'mpreg', isEncrypted: true }])
  })

  // Only root may listen on a port below 1024.
  it.runIf(process.getuid?.() === 0)(
    'encrypts from the start on port 465 (RFC 8314, 3.3)',
    async () => {
      const ca = mintCertificate({ name: 'Mail CA', isCa: true })
      const { certPem: cert, keyPem: key } = mintCertificate({
        ...{ name: 'localhost', issuer: ca, dnsNames: ['localhost'] },
      })
      // A loopback address that is unique to this process, so that concurrent runs do not collide.
      const host = `127.${(process.pid >> 16) & 255}.${(process.pid >> 8) & 255}.${process.pid & 255}`
      await using sink = await smtpSink({ secure: true, cert, key }, { host, port: 465 })
      const config = { ...addresses, smtp_server: host, smtp_port: 465, timeout: 5 }
      // The client gets as far as checking the certificate, which never happens in a plaintext
      // session.
      expect(await send('email', config)).toMatchObject({
        ...{ success: false, message: expect.stringContaining('certificate') },
      })
      expect(sink.mails).toEqual([])
    },
  )

  it('never falls back to plaintext when encryption is required', async () => {
    await using sink = await smtpSink()
    expect(await send('email', { ...addresses, smtp_port: sink.port })).toMatchObject({
      success: false,
    })
    expect(sink.mails).toEqual([])
  })

  it('distinguishes a temporary server error, which is retriable, from a refusal', async () => {
    const replies = [451, 550]
    const refuse = (_address: unknown, _session: unknown, done: (error: Error) => void) =>
      done(Object.assign(new Error('no'), { responseCode: replies.shift() }))
    await using sink = await smtpSink({ onRcptTo: refuse })
    const config = { ...addresses, recipients: 'ops@a.test', smtp_port: sink.port, use_tls: false }
    expect(await send('email', config)).toMatchObject({
      success: false,
      code: 451,
      retriable: true,
    })
    expect(await send('email', config)).toMatchObject({
      success: false,
      code: 550,
      retriable: false,
    })
  })

  it('retries only the recipients that have not received the mail, and fails until all have', async () => {
    const replies = new Map([
      ['busy@a.test', 451],
      ['gone@a.test', 550],
    ])
    const onRcptTo = (
      { address }: { address: string },
      _session: unknown,
      done: (error?: Error) => void,
    ) => {
      const responseCode = replies.get(address)
      if (responseCode === 451) replies.delete(address)
      done(
        responseCode === undefined ? undefined : Object.assign(new Error('no'), { responseCode }),
      )
    }
    await using sink = await smtpSink({ onRcptTo } as object)
    const recipients = ['ops@a.test', 'busy@a.test', 'gone@a.test']
    const config = { ...addresses, recipients, smtp_port: sink.port, use_tls: false }
    const notification = { ...plain }
    const first = await send('email', config, notification)
    expect(first).toMatchObject({
      success: false,
      retriable: true,
      message: expect.stringContaining('busy@a.test: 451'),
    })
    const second = await send('email', config, notification)
    expect(second).toMatchObject({
      success: false,
      retriable: false,
      message: expect.stringContaining('gone@a.test: 550'),
    })
    expect(sink.mails.map(({ to }) => to)).toEqual([['ops@a.test'], ['busy@a.test']])
    const ids = sink.mails.map(({ source }) => /^Message-ID: (.*)$/im.exec(source)?.[1])
    expect(ids[0]).toBe(ids[1])
  })

  it('sends nothing after it was aborted', async () => {
    const asked = Promise.withResolvers<() => void>()
    const closed = Promise.withResolvers<void>()
    const onMailFrom = (_address: unknown, _session: unknown, done: () => void) =>
      asked.resolve(done)
    await using sink = await smtpSink({ onMailFrom, onClose: () => closed.resolve() } as object)
    const giveUp = new AbortController()
    const sending = send(
      'email',
      { ...addresses, smtp_port: sink.port, use_tls: false },
      plain,
      giveUp.signal,
    )
    const answer = await asked.promise
    giveUp.abort()
    expect(await sending).toMatchObject({ success: false })
    answer()
    await closed.promise
    expect(sink.mails).toEqual([])
  })

  it('keeps line breaks in untrusted text out of its headers', async () => {
    await using sink = await smtpSink()
    await send(
      'email',
      { ...addresses, smtp_port: sink.port, use_tls: false },
      { ...plain, subject: 'eu\r\nBcc: all@a.test' },
    )
    expect(sink.mails[0]?.source).not.toMatch(/^Bcc:/im)
  })

  it('reports why the server is unreachable, and which options are missing', async () => {
    const sink = await smtpSink()
    await sink[Symbol.asyncDispose]()
    const config = { ...addresses, smtp_port: sink.port, use_tls: false }
    expect(await send('email', config)).toMatchObject({
      success: false,
      retriable: true,
      message: expect.stringContaining('ECONNREFUSED'),
    })
    expect(await send('email', { ...config, recipients: [] })).toMatchObject({
      success: false,
      message: 'recipients is required',
    })
  })
})

describe('a notifier with real channels', () => {
  it('retries a failing server, and delivers to other channels in the meantime', async () => {
    await using sink = await httpSink()
    sink.answerWith({ status: 500 })
    printed.length = 0
    const notifier = new Notifier(createRealEnv({ log: silentLog }), backends, {
      channels: [webhookChannel('hook', sink.url), consoleChannel('desk')],
      routing_rules: [clusterRule('all', '.*', ['hook', 'desk'])],
    })
    notifier.handle({ type: 'fired', alert })
    await expect.poll(() => notifier.outcomes).toEqual({ sent: 2, failed: 0, rate_limited: 0 })
    notifier.stop()
    expect(sink.posted).toHaveLength(2)
    expect(printed.join('')).toContain('High latency in cluster eu: 612.5ms')
  })
})
