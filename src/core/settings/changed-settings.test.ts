import { describe, expect, it } from 'vitest'
import { changedSettings } from './changed-settings.ts'
import { resolveSettings } from './resolve.ts'
import { differsByNature } from './shown-settings.ts'

const settingsOf = (input: Parameters<typeof resolveSettings>[0]) => resolveSettings(input).settings

describe('reloaded settings', () => {
  it('are applied if a running node can do so, and listed if they need a restart', () => {
    const running = settingsOf({ port: 7400, logLevel: 'INFO', fabricRouteTags: ['fast'] })
    const wanted = settingsOf({ port: 7500, logLevel: 'DEBUG', fabricRouteTags: ['slow'] })
    expect(changedSettings(running, wanted)).toEqual({
      routing: { fabricRouteTags: ['slow'] },
      log: { logLevel: 'DEBUG' },
      waiting: ['port'],
    })
  })

  it('count as unchanged if they have the same values', () => {
    const input = { peers: ['ws://10.0.0.1:7400'], persistenceConfig: { mode: 'sqlite' } } as const
    expect(changedSettings(settingsOf(input), settingsOf(input))).toEqual({
      routing: {},
      log: {},
      waiting: [],
    })
  })
})

it('are classified as either specific to each node or expected to match across a cluster', () => {
  expect(
    ['port', 'name', 'persistence_config.data_dir', 'tls_key_file', 'advertised_urls'].filter(
      (name) => !differsByNature(name),
    ),
  ).toEqual([])
  expect(
    ['log_level', 'gossip_interval', 'fabric_hubs', 'federation_config.federation_mode'].filter(
      differsByNature,
    ),
  ).toEqual([])
})
