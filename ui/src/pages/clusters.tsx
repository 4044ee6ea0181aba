/**
 * The clusters page shows how the clusters are connected, which ones are cut off, and which route a
 * call takes.
 */
import { signal, useSignal } from '@preact/signals'
import type { FunctionComponent } from 'preact'
import { useEffect } from 'preact/hooks'
import { go, link, parameter } from '../address.ts'
import { BADNESS, clusters, edges, health, isWell, now, systems } from '../data/fabric.ts'
import { ClusterChoice } from '../parts/cluster-choice.tsx'
import { ClusterTable } from '../parts/cluster-table.tsx'
import { Filter } from '../parts/filter.tsx'
import { StatusGlyph } from '../parts/glyph.tsx'
import { Name } from '../parts/links.tsx'
import { Route } from '../parts/route.tsx'
import { SystemTables } from '../parts/system-table.tsx'
import { clock, counted, named, visible, whole } from '../words.ts'

interface MapProps {
  readonly route: readonly string[]
  readonly onPick: (cluster: string) => void
}
/** The map component is loaded on demand, because it brings its own libraries. */
const FabricMap = signal<FunctionComponent<MapProps> | undefined>(undefined)
const UNWELL_MAX = 6
/**
 * Up to this many clusters are drawn in a single row, so the map is shorter and the content below
 * it moves up.
 */
const FEW = 3

export function Clusters() {
  const isTable = useSignal(false)
  const route = useSignal<readonly string[]>([])
  const [from, to] = [parameter('from'), parameter('to')]
  useEffect(() => {
    void import('../map/map.tsx').then(
      (loaded) => {
        FabricMap.value = loaded.FabricMap
      },
      // Fall back to the table if the map cannot be loaded, because the node is not responding or
      // was upgraded while this page was open.
      () => {
        isTable.value = true
      },
    )
  }, [])
  const pick = (cluster: string): void => {
    // The first click selects the source of the route, and the second selects its destination.
    if (from === undefined || to !== undefined) go(link(null, { from: cluster, to: null }))
    else if (cluster !== from) go(link(null, { to: cluster }))
  }
  const Loaded = FabricMap.value
  const shown = (systems.value ?? []).filter(
    ({ in_use: isUsed, path }) => isUsed && path === 'clusters',
  )
  return (
    <>
      <div class="head">
        <h1>Clusters</h1>
        <button
          type="button"
          class="end"
          aria-pressed={isTable.value}
          onClick={() => (isTable.value = !isTable.value)}
        >
          {isTable.value ? 'As a map' : 'As a table'}
        </button>
      </div>
      {isTable.value ? (
        <ClusterTable rows={clusters.value} />
      ) : (
        <div class={`map-and-route ${clusters.value.length <= FEW ? 'few' : ''}`}>
          {Loaded === undefined ? (
            <div class="map" />
          ) : (
            <Loaded route={route.value} onPick={pick} />
          )}
          <div>
            {clusters.value.length > 1 && (
              <>
                <h2>Route of a call</h2>
                <div class="ask">
                  <ClusterChoice name="from" label="From" none="–" />
                  <ClusterChoice name="to" label="To" none="–" />
                </div>
                {from !== undefined && to !== undefined && from !== to ? (
                  <Route from={from} to={to} onFound={(path) => (route.value = path)} />
                ) : (
                  <p class="nothing">
                    {from === to && from !== undefined
                      ? 'The call stays in its cluster.'
                      : 'Choose two clusters, here or on the map.'}
                  </p>
                )}
              </>
            )}
            <UnhealthyClusters />
          </div>
        </div>
      )}
      {shown.map((system, at) => (
        <SystemTables
          key={system.name}
          system={system}
          filter={
            at === 0 && (
              <Filter label="Filter by name, node or state" placeholder="Name, node, state" />
            )
          }
        />
      ))}
    </>
  )
}

/** Lists the unhealthy clusters and the broken links. */
function UnhealthyClusters() {
  const unwell = clusters.value
    .filter(({ status }) => !isWell(status))
    .sort((a, b) => BADNESS[b.status] - BADNESS[a.status])
  const broken = edges.value.filter(({ status }) => status === 'down')
  return (
    <section>
      <h2>Not healthy</h2>
      <ul class="lines">
        {unwell.slice(0, UNWELL_MAX).map(({ cluster_id: id, reason, status }) => (
          <li key={id}>
            <StatusGlyph status={status} />
            <Name kind="cluster" id={id} />
            <span class="quiet">{`: ${visible(reason)}`}</span>
          </li>
        ))}
        {unwell.length > UNWELL_MAX && (
          <li>
            <a
              href={link('/nodes', { group: 'cluster' })}
            >{`${whole(unwell.length - UNWELL_MAX)} more clusters`}</a>
          </li>
        )}
        {broken.slice(0, UNWELL_MAX).map(({ since, source_cluster: a, target_cluster: b }) => (
          <li key={`${a} ${b}`}>
            {`The link between ${named(a)} and ${named(b)} is broken`}
            <span class="quiet">{since === null ? '' : ` since ${clock(since, now.value)}`}</span>
          </li>
        ))}
        {broken.length > UNWELL_MAX && (
          <li>{`${whole(broken.length - UNWELL_MAX)} more broken links`}</li>
        )}
        {health.value === undefined && <li class="quiet">Asking the node…</li>}
        {health.value !== undefined && unwell.length + broken.length === 0 && (
          <li class="quiet">
            {clusters.value.length === 1
              ? 'Nothing. There is one cluster.'
              : `Nothing, of ${counted(clusters.value.length, 'cluster')} and ${counted(edges.value.length, 'link')} between them.`}
          </li>
        )}
      </ul>
    </section>
  )
}
