/**
 * docs/deploy/upgrading.md promises that a cluster is upgraded node by node while it is in use.
 * Here one node of each earlier release is replaced; upgrade-with-queues.system.test.ts replaces
 * all, with queues too.
 */
import { expect, it, vi } from 'vitest'
import { tested } from '../support/matrix.ts'
import { buildRelease, RELEASES } from './releases.ts'
import { NAMES, type Name, PRESENT, startLoad, startTrio } from './rolling-upgrade.ts'

const PATIENCE = { timeout: 60_000, interval: 50 }
const releases = tested(...RELEASES).slice(-NAMES.length)

it(`no call fails while nodes of ${releases.join(' and ')} are replaced`, async () => {
  const entries = releases.map((version) => buildRelease(version).module('index.js'))
  const trio = await startTrio((name) => entries[NAMES.indexOf(name)] ?? PRESENT)
  try {
    const load = await startLoad(trio.urls)
    for (const [index, version] of releases.entries()) {
      const before = load.calls
      await trio.replace(NAMES[index] as Name, PRESENT)
      await vi.waitFor(() => expect(load.calls).toBeGreaterThan(before + 50), PATIENCE)
      expect(load.failures, version).toEqual([])
    }
    await load.end()
    expect(load.failures).toEqual([])
  } finally {
    await trio.end()
  }
})
