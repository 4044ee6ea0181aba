/**
 * Shows the clusters as a map, with an area for each cluster and a square for each node. This code
 * is only loaded by the clusters page.
 */
import { useSignal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { go } from '../address.ts'
import { clusters, edges, isWell, nodes } from '../data/fabric.ts'
import { connection } from '../data/live.ts'
import { pageOf } from '../parts/links.tsx'
import { isDark } from '../preferences.ts'
import { amount, compareNames, counted, named, visible } from '../words.ts'
import { draw } from './draw.ts'
import type { Fabric, MapLayout } from './layout.ts'
import { type Pointed, pointed, type Scene, sceneOf } from './scene.ts'

interface MapProps {
  readonly route: readonly string[]
  /** Called when the user clicks a cluster. */
  readonly onPick: (cluster: string) => void
}

const TIP_WIDTH = 190

export function FabricMap({ onPick, route }: MapProps) {
  const canvas = useRef<HTMLCanvasElement>(null)
  const scene = useRef<Scene | undefined>(undefined)
  const layout = useSignal<MapLayout | undefined>(undefined)
  const size = useSignal('')
  const under = useSignal<(Pointed & { readonly x: number; readonly y: number }) | undefined>(
    undefined,
  )

  // The layout changes only with the clusters and links. Sorting makes it the same on all screens.
  const fabric: Fabric = {
    clusters: clusters.value
      .map(({ cluster_id: id, nodes: count }) => ({ id, size: count }))
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
    links: edges.value
      .map(({ source_cluster, target_cluster }) => [source_cluster, target_cluster] as const)
      .sort(([a, b], [c, d]) => (a < c || (a === c && b < d) ? -1 : 1)),
  }
  const shape = JSON.stringify([fabric.clusters.map(({ id }) => id), fabric.links])
  useEffect(() => {
    if (fabric.clusters.length === 0) return
    const worker = new Worker(new URL('./layout-worker.ts', import.meta.url), { type: 'module' })
    worker.addEventListener('message', ({ data }: MessageEvent<MapLayout>) => {
      layout.value = data
      worker.terminate()
    })
    worker.postMessage(fabric)
    return () => worker.terminate()
  }, [shape])

  useEffect(() => {
    if (canvas.current === null) return
    const watch = new ResizeObserver(([entry]) => {
      if (entry !== undefined) size.value = `${entry.contentRect.width} ${entry.contentRect.height}`
    })
    watch.observe(canvas.current)
    return () => watch.disconnect()
  }, [])

  const members = Map.groupBy(
    nodes.value.map((row) => row.peek()).sort((a, b) => compareNames(a.name, b.name)),
    (row) => row.cluster_id,
  )
  // These signals are read here so that a change to either of them redraws the map.
  const look = [isDark.value, connection.value.state].join()
  useEffect(() => {
    const { current } = canvas
    if (current === null || layout.value === undefined) return
    scene.current = sceneOf(layout.value, members, current.clientWidth, current.clientHeight)
    const rows = new Map(clusters.value.map((row) => [row.cluster_id, row]))
    draw(current, scene.current, {
      clusters: rows,
      edges: edges.value,
      route,
      pointed: under.value?.cluster,
    })
  }, [layout.value, size.value, members, route.join('\n'), under.value?.cluster, look])

  const move = (event: PointerEvent): void => {
    const found = scene.current && pointed(scene.current, event.offsetX, event.offsetY)
    const before = under.peek()
    if (found === undefined) under.value = undefined
    else if (before?.cluster !== found.cluster || before.node !== found.node)
      under.value = { ...found, x: event.offsetX, y: event.offsetY }
  }
  const click = (): void => {
    const { cluster, node } = under.value ?? {}
    // Clicking an unhealthy node opens its page, which says what is wrong.
    if (node !== undefined && !isWell(node.status)) go(pageOf('node', node.node_id))
    else if (cluster !== undefined) onPick(cluster)
  }
  const unwell = clusters.value.filter(({ status }) => !isWell(status))
  return (
    <div class="map">
      <canvas
        ref={canvas}
        role="img"
        aria-label={`Map of ${counted(clusters.value.length, 'cluster')}; not healthy: ${unwell.map(({ cluster_id: id }) => named(id)).join(', ') || 'none'}`}
        class={under.value === undefined ? undefined : 'pointed'}
        onPointerMove={move}
        onPointerLeave={() => (under.value = undefined)}
        onClick={click}
      />
      {under.value !== undefined && (
        <div
          class="tip"
          style={{
            left: `${Math.min(under.value.x + 14, (canvas.current?.clientWidth ?? 0) - TIP_WIDTH)}px`,
            top: `${under.value.y + 14}px`,
          }}
        >
          {tipOf(under.value)}
        </div>
      )}
    </div>
  )
}

function tipOf({ cluster, node }: Pointed): string {
  const row = clusters.peek().find(({ cluster_id: id }) => id === cluster)
  const about = `${named(cluster)}: ${counted(row?.nodes ?? 0, 'node')}, ${amount(row?.calls_per_second)} calls/s`
  return node === undefined
    ? about
    : `${named(node.name)}${node.reason === '' ? '' : `: ${visible(node.reason)}`}\n${about}`
}
