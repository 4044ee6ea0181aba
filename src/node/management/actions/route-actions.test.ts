import { describe, expect, it } from 'vitest'
import { triedActions } from '../../../../test/support/tried-actions.ts'
import type { RoutingSettings } from '../../../core/settings/index.ts'
import type { ClusterEdge } from '../../../core/wire/index.ts'
import type { NodeControl } from './node-control.ts'
import { routeActions } from './route-actions.ts'

const edge = (source_cluster: string, target_cluster: string) =>
  ({ source_cluster, target_cluster, status: 'up' }) as ClusterEdge

/** Node oak of cluster moss, with routes to bergen and narvik. */
function oak(edges: readonly ClusterEdge[] = []) {
  const withdrawn = new Set<string>()
  /** That the map of links does not have. */
  const missing = new Set<string>()
  const refused: string[] = []
  const routing = {
    linkStateMode: 'disabled',
    setLinkStateMode(mode: string) {
      routing.linkStateMode = mode
    },
    linkState: {
      unreachable: (all: readonly string[]) => all.filter((cluster) => missing.has(cluster)),
    },
    policies: { fabricRoutePolicy: null } as RoutingSettings,
    reconfigure: (changes: RoutingSettings) => void Object.assign(routing.policies, changes),
    routes: {
      withdrawn,
      table: { destinations: () => ['bergen', 'narvik'].values() },
      receiversOf: () => ['oslo'],
      withdraw: (cluster: string) => void withdrawn.add(cluster),
      restore: (cluster: string) => void withdrawn.delete(cluster),
      recompute() {
        withdrawn.clear()
        return { destinations: 2, expired: 1 }
      },
      refusedBy: ({ maxHops }: { readonly maxHops: number | null }) =>
        maxHops === null ? refused : ['narvik'],
    },
  }
  const settings = { clusterId: 'moss', fabricRoutingMaxHops: 5 }
  const control = {
    running: { fabric: { routing }, host: { settings } },
    edges: () => edges,
  } as unknown as NodeControl
  return { action: triedActions(routeActions, control), missing, routing, withdrawn }
}

describe('routes of a node', () => {
  it('are withdrawn, and announced again when they are computed again', async () => {
    const { action, withdrawn } = oak([edge('oslo', 'voss'), edge('voss', 'bergen')])
    const input = { destination_cluster: 'bergen' }
    expect(await action('withdraw-routes').preview(input)).toBe(
      '1 neighbouring cluster no longer reaches bergen through oak',
    )
    expect(await action('withdraw-routes').run(input)).toMatchObject({
      details: { clusters: ['oslo'] },
    })
    expect(await action('withdraw-routes').run(input)).toMatchObject({ status: 'unchanged' })
    expect(await action('recompute-routes').preview()).toContain('1 of them withdrawn now')
    expect(await action('recompute-routes').run()).toMatchObject({
      details: { destinations: 2, expired: 1 },
    })
    expect(withdrawn.size).toBe(0)
  })

  it('stay withdrawn to other clusters when one withdrawal is undone', async () => {
    const { action, withdrawn } = oak([edge('oslo', 'bergen'), edge('oslo', 'narvik')])
    const withdraw = action('withdraw-routes')
    await withdraw.run({ destination_cluster: 'bergen' })
    const { undo } = await withdraw.run({ destination_cluster: 'narvik' })
    expect(await withdraw.preview({ destination_cluster: 'narvik' })).toBe(
      'oak announces no routes to narvik already',
    )
    const restore = action(undo?.action ?? '')
    const input = undo?.input as Record<string, unknown>
    expect(await restore.preview(input)).toBe('oak announces its routes to narvik again')
    expect(await restore.run(input)).toMatchObject({ undo: { action: 'withdraw-routes', input } })
    expect([...withdrawn]).toEqual(['bergen'])
    expect(await restore.run(input)).toMatchObject({ status: 'unchanged' })
  })

  it('stay where others have no other way, unless an administrator uses force', async () => {
    const { action, withdrawn } = oak([edge('oslo', 'moss'), edge('moss', 'bergen')])
    const input = { destination_cluster: 'bergen' }
    await expect(action('withdraw-routes').run(input)).rejects.toMatchObject({
      code: 'force_needed',
      message: expect.stringContaining('no other route from oslo to bergen'),
    })
    expect(withdrawn.size).toBe(0)
    await action('withdraw-routes').run(input, true)
    expect(withdrawn.size).toBe(1)
    for (const [cluster, why] of [
      ['moss', 'the cluster of this node'],
      ['rome', 'there are some to bergen, narvik'],
    ])
      await expect(action('withdraw-routes').run({ destination_cluster: cluster })).rejects.toThrow(
        why,
      )
  })

  it('come from the map of links, alone only where that has all clusters', async () => {
    const { action, missing, routing } = oak()
    expect(await action('link-state').run({ mode: 'prefer' })).toMatchObject({
      undo: { action: 'link-state', input: { mode: 'disabled' } },
    })
    expect(await action('link-state').run({ mode: 'prefer' })).toMatchObject({
      status: 'unchanged',
    })
    missing.add('narvik')
    await expect(action('link-state').preview({ mode: 'only' })).rejects.toMatchObject({
      code: 'force_needed',
      message: expect.stringContaining('narvik would be unreachable'),
    })
    expect(await action('link-state').preview({ mode: 'only' }, true)).toContain(
      '1 cluster cannot be reached then',
    )
    missing.clear()
    await action('link-state').run({ mode: 'only' })
    expect(routing.linkStateMode).toBe('only')
  })

  it('follow another policy, which can be taken back', async () => {
    const { action, routing } = oak()
    const input = { direction: 'import', max_hops: 2, deny_tags: ['slow'] }
    expect(await action('route-policy').preview(input)).toBe(
      'oak accepts no new routes to 1 of 2 clusters; those that it has expire',
    )
    const first = await action('route-policy').run(input)
    expect(first.undo).toEqual({ action: 'route-policy', input: { direction: 'import' } })
    expect(routing.policies.fabricRoutePolicy).toMatchObject({
      ...{ maxHops: 2, denyTags: ['slow'], allowedTags: null, weightHops: 10 },
    })
    const second = await action('route-policy').run(first.undo?.input as Record<string, unknown>)
    expect(second.undo?.input as Record<string, unknown>).toEqual(input)
    // As before: a policy without conditions would make its settings differ from those of other
    // nodes.
    expect(routing.policies.fabricRoutePolicy).toBeNull()
    expect(
      await action('route-policy').preview({ direction: 'export', allowed_destinations: [] }),
    ).toBe('oak announces routes to 2 of 2 clusters')
  })
})
