import { describe, expect, it } from 'vitest'
import { resolveSettings } from './resolve.ts'
import type { SettingsInput } from './schema.ts'

const secure = { tlsOnly: true, tlsCertFile: 'node.pem', tlsKeyFile: 'node.key' }

describe('tls_only', () => {
  it('needs a certificate', () => {
    expect(() => resolveSettings({ tlsOnly: true })).toThrow(
      'tlsOnly: needs a certificate: set tlsCertFile and tlsKeyFile',
    )
  })

  it.each<[SettingsInput, string]>([
    [{ listen: ['tcp://0.0.0.0:9001'] }, 'listen: "tcp://0.0.0.0:9001" is open to the network'],
    [{ listen: ['ws://127.example:9001'] }, 'listen: "ws://127.example:9001" is open'],
    [{ host: '10.0.0.1' }, 'set monitoringTls, or set monitoringHost to 127.0.0.1'],
    [{ peers: ['ws://10.0.0.2:7400'] }, 'peers: "ws://10.0.0.2:7400" has no TLS'],
    [{ peers: ['dns+srv://_mpreg._tcp.shop.example'] }, 'has no TLS'],
    [{ connect: 'tcp://10.0.0.2:7400' }, 'connect: "tcp://10.0.0.2:7400" has no TLS'],
    [{ coordinationMembers: ['ws://10.0.0.2:7400'] }, 'coordinationMembers: "ws://10.0.0.2:7400"'],
  ])('rejects %j', (settings, problem) => {
    expect(() => resolveSettings({ ...secure, ...settings })).toThrow(problem)
  })

  it.each<SettingsInput>([
    { listen: ['tcp://127.0.0.1:9001', 'ws://[::1]:9002', 'tcps://0.0.0.0:9003'] },
    { host: '10.0.0.1', monitoringTls: true },
    { host: '10.0.0.1', monitoringHost: 'localhost' },
    { host: '10.0.0.1', monitoringEnabled: false },
    { peers: ['WSS://10.0.0.2:7400', 'dns+srv+wss://_mpreg._tcp.shop.example'] },
  ])('accepts %j', (settings) => {
    expect(resolveSettings({ ...secure, ...settings }).warnings).toEqual([])
  })
})
