/** The nodes page shows which nodes are unhealthy, slow, or different from the others. */
import { useMemo } from 'preact/hooks'
import type { ManagedStatus, NodeRow } from '../../../src/core/wire/monitoring/management.ts'
import { link, parameter } from '../address.ts'
import { BADNESS, nodes } from '../data/fabric.ts'
import { Filter, NothingFound } from '../parts/filter.tsx'
import { WORD_OF } from '../parts/glyph.tsx'
import { NodeTable } from '../parts/node-table.tsx'
import { Silenced, Silencing, silenceOn, useSilences } from '../parts/silences.tsx'
import { capitalized, named, whole } from '../words.ts'

export function Nodes() {
  const [state, cluster, region, text] = ['state', 'cluster', 'region', 'q'].map(parameter)
  const isGrouped = parameter('group') === 'cluster'
  const fits = useMemo(() => {
    const wanted = text?.toLowerCase()
    return (row: NodeRow): boolean =>
      (cluster === undefined || row.cluster_id === cluster) &&
      (region === undefined || (row.region ?? 'without a region') === region) &&
      (wanted === undefined ||
        [row.name, row.node_id, row.cluster_id, row.version ?? '', row.reason].some((one) =>
          one.toLowerCase().includes(wanted),
        ))
  }, [cluster, region, text])
  const isWanted = useMemo(
    () => (row: NodeRow) => (state === undefined || row.status === state) && fits(row),
    [fits, state],
  )
  const counts = Map.groupBy(
    nodes.value.map((row) => row.peek()).filter(fits),
    ({ status }) => status,
  )
  const total = [...counts.values()].reduce((sum, rows) => sum + rows.length, 0)
  const shown = state === undefined ? total : (counts.get(state as ManagedStatus)?.length ?? 0)
  const place = cluster ?? region
  return (
    <>
      <h1>
        {titleOf(cluster, region)}
        {place !== undefined && <bdi>{named(place)}</bdi>}
      </h1>
      <div class="filters">
        <a
          href={link(null, { state: null })}
          aria-current={state === undefined ? 'true' : undefined}
        >
          All <span class="faint">{whole(total)}</span>
        </a>
        {[...counts]
          .sort(([a], [b]) => BADNESS[b] - BADNESS[a])
          .map(([status, rows]) => (
            <a
              key={status}
              href={link(null, { state: status })}
              aria-current={state === status ? 'true' : undefined}
            >
              {capitalized(WORD_OF[status])} <span class="faint">{whole(rows.length)}</span>
            </a>
          ))}
        <Filter
          label="Filter by name, address, cluster or version"
          placeholder="Name, address, version"
        />
        {place !== undefined && (
          <a href={link(null, { cluster: null, region: null })}>All clusters</a>
        )}
        <a class="end" href={link(null, { group: isGrouped ? null : 'cluster' })}>
          {isGrouped ? 'As one list' : 'Group by cluster'}
        </a>
      </div>
      {cluster !== undefined && shown > 0 && <ClusterSilence cluster={cluster} />}
      {nodes.value.length === 0 && <p class="nothing">Asking the node…</p>}
      {nodes.value.length > 0 && shown === 0 && <NothingFound path="/nodes" what="node" />}
      {shown > 0 && <NodeTable isWanted={isWanted} isGrouped={isGrouped} />}
    </>
  )
}

function ClusterSilence({ cluster }: { readonly cluster: string }) {
  const silence = silenceOn(useSilences(), 'cluster', cluster)
  return (
    <>
      <Silenced silence={silence} />
      <Silencing subject="cluster" id={cluster} silence={silence} />
    </>
  )
}

/** Returns the start of the heading. The caller appends the name of the cluster or region. */
function titleOf(cluster: string | undefined, region: string | undefined): string {
  if (cluster !== undefined) return 'Nodes of cluster '
  return region === undefined ? 'Nodes' : 'Nodes of region '
}
