import { describe, expect, it } from 'vitest'
import { fabric, type Member, mesh, offer } from '../../../../test/support/synced-catalogs.ts'
import type { SelfReport } from '../../../core/wire/index.ts'

const QUIET = "$#$$$%$&$'$($)"
const TROUBLED: SelfReport = [QUIET, ['critical', 'queue_full', 'orders', 1_761_000_000]]

function nodes(count: number) {
  const net = fabric()
  for (let i = 0; i < count; i++) net.add(`n${i}`, { frameBytesMax: 1_000_000, printed: true })
  return { net, members: net.members as [Member, ...Member[]] }
}

describe("a node's self-report", () => {
  it('is relayed to every node with its heartbeat, together with its age', async () => {
    const { members, net } = nodes(4)
    for (const [a, b] of ['01', '12', '23']) net.bus.link(`n${a}`, `n${b}`)
    await net.time.advance(5_000)
    const [owner, ...others] = members
    const ageMs = (catalog: Member['catalog']) =>
      net.time.clock.monotonic() - (catalog.reportOf('n0')?.reportedAtMs ?? 0)
    for (const report of [QUIET, TROUBLED]) {
      owner.catalog.local.renew(report)
      await net.time.advance(4_000)
      for (const { catalog } of others) {
        expect(catalog.reportOf('n0')).toMatchObject({ report, epoch: owner.catalog.local.epoch })
        expect(ageMs(catalog)).toBeLessThanOrEqual(4_000)
      }
    }
    // The node stops measuring but stays alive, so its last report ages.
    owner.catalog.local.renew()
    await net.time.advance(10_000)
    for (const { catalog } of others) {
      expect(ageMs(catalog)).toBeGreaterThan(10_000)
      expect(catalog.beatReport('n0')).toBeUndefined()
    }
  })

  it('arrives with a new record, and is dropped when its process is replaced', async () => {
    const { members, net } = nodes(2)
    const [owner, other] = members as [Member, Member]
    owner.catalog.local.renew(QUIET)
    offer(owner, 'press.start')
    net.bus.link('n0', 'n1')
    await net.time.advance(1_000)
    expect(other.catalog.reportOf('n0')?.report).toBe(QUIET)
    const { beat, epoch, version } = owner.catalog.local
    const later = {
      node_id: 'n0',
      cluster_id: 'c',
      instance_id: 'later',
      epoch: epoch + 1,
      version,
      beat,
      age_ms: 0,
    }
    other.catalog.applyOwner(
      { ...later, since: 0, whole: version, entries: [], removals: [] },
      { kind: 'sync', from: 'n0' },
    )
    expect(other.catalog.reportOf('n0')).toBeUndefined()
  })

  it('is taken from a second node if the first one relayed the heartbeat without it', async () => {
    const { members, net } = nodes(2)
    mesh(net)
    await net.time.advance(2_000)
    const [owner, other] = members as [Member, Member]
    const { beat, epoch, version } = owner.catalog.local
    const stamp = { node_id: 'n0', epoch, version, beat: beat + 1, age_ms: 0 }
    other.sync.receive('first', { kind: 'have', items: [stamp] })
    expect(other.catalog.reportOf('n0')).toBeUndefined()
    other.sync.receive('second', { kind: 'have', items: [{ ...stamp, report: QUIET }] })
    expect(other.catalog.beatReport('n0')).toBe(QUIET)
  })
})
