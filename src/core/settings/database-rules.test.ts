import { describe, expect, it } from 'vitest'
import { operatorSettings } from './operator-settings.ts'
import { givenByOptions } from './options.ts'
import { resolveSettings, settingsDocument } from './resolve.ts'

const databaseUrl = 'postgres://shop:hunter2@db.example.org/shop'

describe('database_url', () => {
  it.each([
    ['an option', () => resolveSettings({ databaseUrl })],
    ['a variable', () => operatorSettings({ environment: { MPREG_DATABASE_URL: databaseUrl } })],
    ['a flag', () => operatorSettings({ options: givenByOptions({ databaseUrl }) })],
  ])('turns on PostgreSQL and queues as %s', (_how, resolve) => {
    const { settings, warnings } = resolve()
    expect(settings.persistenceConfig).toMatchObject({ mode: 'postgres', postgresUrl: databaseUrl })
    expect(settings.enableDefaultQueue).toBe(true)
    expect(warnings).toEqual([])
  })

  it.each([undefined, null, '', ' '])('changes nothing if it is %j', (unset) => {
    expect(resolveSettings({ databaseUrl: unset }).settings).toEqual(resolveSettings().settings)
  })

  it('replaces the storage that the program uses on a laptop', () => {
    const { settings } = resolveSettings({ databaseUrl, persistenceConfig: { mode: 'sqlite' } })
    expect(settings.persistenceConfig?.mode).toBe('postgres')
  })

  it('listens on all interfaces, unless a host is given', () => {
    expect(resolveSettings({ databaseUrl }).settings.host).toBe('0.0.0.0')
    expect(resolveSettings({ databaseUrl, host: '127.0.0.1' }).settings.host).toBe('127.0.0.1')
  })

  it('needs a name for a ledger, which only one node may continue', () => {
    expect(() => resolveSettings({ databaseUrl, enableLedger: true })).toThrow(/name: is needed/)
    expect(resolveSettings({ databaseUrl, enableLedger: true, name: 'oak' }).warnings).toEqual([])
  })

  it('cannot be given with queues that are turned off, which development leaves off', () => {
    const off = { enableDefaultQueue: false }
    expect(() => resolveSettings({ ...off, databaseUrl })).toThrow('every replica serves')
    expect(resolveSettings({ ...off, development: true }).settings).toMatchObject(off)
  })

  it('never shows the password', () => {
    const { settings } = resolveSettings({ databaseUrl })
    expect(JSON.stringify(settingsDocument(settings))).not.toContain('hunter2')
    const wrong = () => resolveSettings({ databaseUrl: 'mysql://shop:hunter2@db/shop' })
    expect(wrong).toThrow(/databaseUrl: expected postgres:/)
    expect(wrong).not.toThrow(/hunter2/)
  })

  it('refuses a second database and a second home for locks', () => {
    const persistenceConfig = { mode: 'postgres', postgresUrl: 'postgres://other/shop' } as const
    expect(() => resolveSettings({ databaseUrl, persistenceConfig })).toThrow(/another database/)
    expect(() => resolveSettings({ databaseUrl, coordinationMembers: ['ws://a:1'] })).toThrow(
      /keeps locks in the database/,
    )
  })
})
