import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { loadSettings } from '../../../test/support/load-settings.ts'
import { placePaths } from './relative-paths.ts'
import type { ResolvedSettings } from './resolve.ts'

const folder = mkdtempSync(join(tmpdir(), 'mpreg-paths-'))
afterAll(() => rmSync(folder, { recursive: true }))

function placed(content: string): ResolvedSettings {
  const file = join(folder, 'node.toml')
  writeFileSync(file, content)
  return placePaths(loadSettings(file), file)
}

describe('paths in a settings file', () => {
  it('are relative to its folder, wherever the node is started', () => {
    const { settings, warnings } = placed(`
      auth_token_file = "tokens"
      fabric_route_key_file = "/etc/keys.json"
      persistence_config = { mode = "sqlite", data_dir = "state" }
      alerting.channels = [{ channel_id = "log", backend = "file", config = { path = "alerts.log" } }]
    `)
    expect(settings).toMatchObject({
      authTokenFile: join(folder, 'tokens'),
      fabricRouteKeyFile: '/etc/keys.json',
      tlsCaFile: null,
      persistenceConfig: { dataDir: join(folder, 'state'), sqliteFilename: 'mpreg.sqlite' },
      alerting: { channels: [{ config: { path: join(folder, 'alerts.log') } }] },
    })
    expect(warnings.join()).not.toContain('current folder')
  })

  it("may start at the user's home directory", () => {
    expect(
      placed('persistence_config.data_dir = "~/state"').settings.persistenceConfig?.dataDir,
    ).toBe(join(homedir(), 'state'))
    expect(() => placed('auth_token_file = "~moss/tokens"')).toThrow(
      'auth_token_file: begins with the home directory of another user',
    )
  })

  it('fall back to the current folder, with a warning, if they exist only there', () => {
    const state = mkdtempSync(join(process.cwd(), 'node_modules/.paths-'))
    try {
      const name = relative(process.cwd(), state)
      const first = placed(`persistence_config.data_dir = "${name}"`)
      expect(first.settings.persistenceConfig?.dataDir).toBe(state)
      expect(first.warnings.join()).toContain('in the current directory is used')
      mkdirSync(join(folder, name), { recursive: true })
      expect(
        placed(`persistence_config.data_dir = "${name}"`).settings.persistenceConfig?.dataDir,
      ).toBe(join(folder, name))
    } finally {
      rmSync(state, { recursive: true })
    }
  })
})
