import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { silentLog } from '../../../core/base/index.ts'
import { resolveSettings, type SettingsInput } from '../../../core/settings/index.ts'
import { releasePort } from '../../host/index.ts'
import { processSettings } from './process-settings.ts'
import { createPortPlan } from './supervisor/machine-ports.ts'

const ports = { shared: 7400, own: [7401, 7402, 7403], monitoring: [7480, 7481, 7482] }

function of(number: number, input: SettingsInput, running: number[] = []) {
  return processSettings(
    resolveSettings({ port: 7400, ...input }).settings,
    { number, ports },
    running,
  )
}

describe('the settings of a process', () => {
  it('give the name, storage and DNS gateway to the first process, and separate values to the others', () => {
    const dataDir = join('/', 'state')
    const input: SettingsInput = {
      name: 'oak',
      dnsGatewayEnabled: true,
      persistenceConfig: { mode: 'sqlite', dataDir },
    }

    expect(of(1, input).settings).toMatchObject({ ...input, port: 7401, monitoringPort: 7480 })
    expect(of(2, input).settings).toMatchObject({
      name: 'oak.2',
      port: 7402,
      monitoringPort: 7481,
      dnsGatewayEnabled: false,
      persistenceConfig: { dataDir: join(dataDir, 'process-2') },
    })
  })

  it.each(['coordinationMembers', 'raftMembers'] as const)(
    'include %s only if that list contains the process',
    (list) => {
      const members = ['ws://127.0.0.1:7401', 'ws://127.0.0.1:7403', 'ws://10.0.0.2:7402']

      const lists = [1, 2, 3].map((number) => of(number, { [list]: members }).settings[list])

      expect(lists).toEqual([members, [], members])
    },
  )

  it('list other hosts and the other processes as peers, but not the shared port', () => {
    const peers = ['ws://127.0.0.1:7400', 'ws://10.0.0.2:7400']

    expect(of(2, { peers }).settings.peers).toEqual(['ws://10.0.0.2:7400', 'ws://127.0.0.1:7401'])
    expect(of(1, { host: '0.0.0.0' }, [3]).settings.peers).toEqual(['ws://127.0.0.1:7403'])
  })

  it('share every listener, and add a per-process listener for each advertised one', () => {
    const { settings, sharedUrls } = of(2, {
      host: '0.0.0.0',
      listen: ['wss://0.0.0.0:9443', 'tcp://127.0.0.1:9001'],
      advertisedUrls: ['wss://oak.example:9443', 'ws://oak.example:7400'],
      tlsCertFile: 'oak.pem',
      tlsKeyFile: 'oak.key',
    })

    expect(sharedUrls).toEqual(['ws://0.0.0.0:7400', 'wss://0.0.0.0:9443', 'tcp://127.0.0.1:9001'])
    expect(settings.listen).toEqual(['wss://0.0.0.0:9445'])
    expect(settings.advertisedUrls).toEqual(['wss://oak.example:9445', 'ws://oak.example:7402'])
  })

  it.each<[SettingsInput, string]>([
    [{ coordinationMembers: ['ws://127.0.0.1:7400'] }, 'on all nodes: ws://127.0.0.1:7401'],
    [{ advertisedUrls: ['ws://proxy.example:80'] }, 'does not listen on that port'],
    [{ authTokens: { shop: 's' } }, 'set peer_auth_token'],
    [{ host: '10.0.0.2' }, 'set peer_auth_token'],
    [{ peerAuthTokens: { nodes: 'n' }, peerAuthToken: 'other' }, 'set peer_auth_token'],
  ])('reject %j', (input, advice) => {
    expect(() => of(1, input)).toThrow(advice)
  })
})

describe('the ports of a multi-process host', () => {
  const wanted = { host: '127.0.0.1', port: 7400, monitoringPort: 7480 }

  it('follow the configured ports, and do not change while it is running', async () => {
    const portsFor = createPortPlan(silentLog, 3)

    expect(await portsFor(wanted)).toEqual(ports)
    await expect(portsFor({ ...wanted, port: 7500 })).rejects.toThrow('stop the supervisor')
  })

  it('must not overlap', async () => {
    await expect(createPortPlan(silentLog, 3)({ ...wanted, monitoringPort: 7402 })).rejects.toThrow(
      '3 processes need the ports 7400 to 7403, and 7402 to 7404 for monitoring',
    )
  })

  it('are chosen below the ephemeral port range of Linux', async () => {
    const wanted = { host: '127.0.0.1', port: null, monitoringPort: null }

    const { monitoring, own, shared } = await createPortPlan(silentLog, 2)(wanted)

    const chosen = [shared, ...own, ...monitoring]
    for (const port of chosen) releasePort(silentLog, port)
    expect(Math.max(...chosen)).toBeLessThan(32_768)
  })
})
