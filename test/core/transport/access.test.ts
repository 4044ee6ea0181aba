import { afterEach, describe, expect, it } from 'vitest'
import {
  createAccess,
  createSocketNetwork,
  type Listener,
} from '../../../src/core/transport/index.ts'
import { Recorder } from './cases.ts'
import { recordedEnv } from './environment.ts'
import { RawSocket, upgradeRequest } from './raw-socket.ts'

const env = recordedEnv()
const network = createSocketNetwork({ env })
let listener: Listener | undefined
afterEach(async () => {
  await listener?.close()
  listener = undefined
})

async function listen(options: Parameters<typeof createAccess>[1]): Promise<Recorder[]> {
  const accepted: Recorder[] = []
  const access = createAccess(env, options)
  listener = await network.listen(
    { protocol: 'ws', host: '127.0.0.1', port: 0, access },
    (connection) => accepted.push(new Recorder(connection)),
  )
  return accepted
}

describe('access control of a WebSocket listener', () => {
  it('answers 401 with a challenge before a connection is established', async () => {
    const accepted = await listen({ tokens: { ci: 'right' } })
    using raw = await RawSocket.connect(listener?.port ?? 0)
    raw.socket.write(upgradeRequest('/', { Authorization: 'Bearer wrong' }))
    const head = await raw.takeUntil('\r\n\r\n')
    expect(head).toMatch(/^HTTP\/1\.1 401 /)
    expect(head).toContain('WWW-Authenticate: Bearer')
    await raw.closed()
    expect(accepted).toEqual([])
    expect(network.snapshot().refused).toBeGreaterThan(0)
  })

  it('tells a dialer why it was refused', async () => {
    await listen({ tokens: { ci: 'right' } })
    await expect(network.dial(listener?.url ?? '', { authToken: 'wrong' })).rejects.toMatchObject({
      name: 'AccessDeniedError',
      status: 401,
      message: expect.stringContaining(
        'answered 401: it requires a valid token or API key. Set the option authToken',
      ),
    })
  })

  it('admits a token, an API key and a query token, each under its name', async () => {
    const accepted = await listen({ tokens: { ci: 'right' }, apiKeys: { robot: 'key' } })
    const url = listener?.url ?? ''
    for (const connection of [
      await network.dial(url, { authToken: 'right' }),
      await network.dial(url, { apiKey: 'key' }),
      await network.dial(`${url}/?access_token=right`),
    ]) {
      new Recorder(connection).connection.close()
    }
    expect(accepted.map((each) => each.connection.identity.name)).toEqual(['ci', 'robot', 'ci'])
  })

  it('admits any token or key that the settings accept, whatever its characters', async () => {
    const secrets = ['correct horse battery', 'p@ss:w%rd&+/=#?', 'schlüssel', '🔑key', 'ключ']
    const named = Object.fromEntries(secrets.map((secret, index) => [`s${index}`, secret]))
    const accepted = await listen({ tokens: named, apiKeys: named })
    const url = listener?.url ?? ''
    for (const secret of secrets) {
      for (const shown of [{ authToken: secret }, { apiKey: secret }])
        new Recorder(await network.dial(url, shown)).connection.close()
    }
    const names = Object.keys(named)
    expect(accepted.map(({ connection }) => connection.identity.name)).toEqual(
      names.flatMap((name) => [name, name]),
    )
  })

  it('admits other clients that send a token with spaces, or as UTF-8, in the header', async () => {
    await listen({ tokens: { words: 'two words', umlaut: 'schlüssel' } })
    for (const token of ['two words', 'schlüssel']) {
      using raw = await RawSocket.connect(listener?.port ?? 0)
      raw.socket.write(upgradeRequest('/', { Authorization: `Bearer ${token}` }))
      expect(await raw.takeUntil('\r\n')).toContain(' 101 ')
    }
  })

  it('ignores whitespace and a byte order mark around a secret that was read from a file or variable', async () => {
    const accepted = await listen({ tokens: { ci: 'right' }, apiKeys: { robot: 'key' } })
    const url = listener?.url ?? ''
    for (const around of ['\n', '\r\n', ' ']) {
      for (const shown of [{ authToken: `\ufeffright${around}` }, { apiKey: `key${around}` }])
        new Recorder(await network.dial(url, shown)).connection.close()
    }
    expect(accepted.map(({ connection }) => connection.identity.name)).toEqual([
      'ci',
      'robot',
      'ci',
      'robot',
      'ci',
      'robot',
    ])
  })

  it('answers 403 to a browser from a foreign origin, and admits one from a local origin', async () => {
    const accepted = await listen({})
    for (const [origin, status] of [
      ['https://evil.example', 403],
      ['http://localhost:5173', 101],
    ] as const) {
      using raw = await RawSocket.connect(listener?.port ?? 0)
      raw.socket.write(upgradeRequest('/', { Origin: origin }))
      expect(await raw.takeUntil('\r\n')).toMatch(new RegExp(`^HTTP/1\\.1 ${status} `))
    }
    expect(accepted).toHaveLength(1)
  })

  it('writes no credential to the log', async () => {
    await listen({ tokens: { ci: 'right' } })
    await network
      .dial(`${listener?.url}/?access_token=hunter2`, { authToken: 'hunter3' })
      .catch(() => {})
    expect(env.lines.join('\n')).not.toMatch(/hunter/)
  })
})

describe('access control of a TCP listener', () => {
  it('refuses to listen if tokens are required, because TCP cannot carry them', async () => {
    const access = createAccess(env, { tokens: { ci: 'right' } })
    await expect(
      network.listen({ protocol: 'tcp', host: '127.0.0.1', port: 0, access }, () => {}),
    ).rejects.toThrow(/tcp listener cannot ask for tokens/)
  })
})
