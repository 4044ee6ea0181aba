import { describe, expect, it } from 'vitest'
import { resolveSettings, type SettingsInput } from '../../core/settings/index.ts'
import { type Surroundings, withOwnAddress } from './own-address.ts'

const container: Surroundings = {
  environment: {},
  sourceFor: async (host) => ({ 'db.test': '10.1.0.7', 'six.test': 'fd12::7' })[host],
  addresses: () => ['fe80::1', '169.254.172.2', 'fd12::7', '172.17.0.1', '10.1.0.7'],
}

async function chosen(input: SettingsInput, around: Partial<Surroundings> = {}) {
  const { settings } = resolveSettings({ databaseUrl: 'postgres://db.test/shop', ...input })
  const { advertisedHost, host } = await withOwnAddress(settings, { ...container, ...around })
  return [advertisedHost, host]
}

describe('the address of a replica', () => {
  it('is the one that leads to the database', async () => {
    expect(await chosen({})).toEqual(['10.1.0.7', '0.0.0.0'])
  })

  it('makes the node listen on IPv6 too if it is an IPv6 address', async () => {
    expect(await chosen({ databaseUrl: 'postgres://six.test/shop' })).toEqual(['fd12::7', '::'])
    expect(await chosen({ advertisedHost: 'fd00::9' })).toEqual(['fd00::9', '::'])
  })

  it.each(['postgres://localhost/shop', 'postgres:///shop?host=/run/pg', 'postgres://gone.test/x'])(
    'is the first routable IPv4 address if %s names no route',
    async (databaseUrl) => {
      expect(await chosen({ databaseUrl })).toEqual(['172.17.0.1', '0.0.0.0'])
    },
  )

  it('is loopback on a machine without a network', async () => {
    expect(await chosen({}, { addresses: () => [] })).toEqual(['127.0.0.1', '0.0.0.0'])
  })

  it('is the private address that the platform names', async () => {
    const environment = { FLY_PRIVATE_IP: 'fdaa::3' }
    expect(await chosen({}, { environment })).toEqual(['fdaa::3', '::'])
  })

  it('is left to the settings that name one', async () => {
    expect(await chosen({ host: '10.9.9.9' })).toEqual([null, '10.9.9.9'])
    expect(await chosen({ advertisedUrls: ['ws://oak:7400'] })).toEqual([null, '0.0.0.0'])
  })
})
