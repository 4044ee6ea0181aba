/** Maps a URL to any page other than the overview. page.tsx loads this module on demand. */

import type { ComponentChildren, FunctionComponent } from 'preact'
import { systems } from './data/fabric.ts'
import { ENTRIES } from './frame.tsx'
import { Caches } from './pages/caches.tsx'
import { CallMap } from './pages/call-map.tsx'
import { Calls } from './pages/calls.tsx'
import { Changes } from './pages/changes.tsx'
import { Clients } from './pages/clients.tsx'
import { Clusters } from './pages/clusters.tsx'
import { ComparedSettings } from './pages/compared-settings.tsx'
import { Dependencies } from './pages/dependencies.tsx'
import { Events } from './pages/events.tsx'
import { Functions } from './pages/functions.tsx'
import { Jobs } from './pages/jobs.tsx'
import { Logs } from './pages/logs.tsx'
import { Missing } from './pages/missing.tsx'
import { Nodes } from './pages/nodes.tsx'
import { OneCall } from './pages/one-call.tsx'
import { OneFunction } from './pages/one-function.tsx'
import { OneInvestigation } from './pages/one-investigation.tsx'
import { OneJob } from './pages/one-job.tsx'
import { OneNode } from './pages/one-node.tsx'
import { OneProblem } from './pages/one-problem.tsx'
import { OneQueue } from './pages/one-queue.tsx'
import { OneProgram, OneTopic, OneWork } from './pages/one-work.tsx'
import { OneWorkflow } from './pages/one-workflow.tsx'
import { Problems } from './pages/problems.tsx'
import { Queues } from './pages/queues.tsx'
import { Routes } from './pages/routes.tsx'
import { Running } from './pages/running.tsx'
import { Settings } from './pages/settings.tsx'
import { SystemPages } from './pages/system.tsx'
import { Tokens } from './pages/tokens.tsx'
import { Topics } from './pages/topics.tsx'
import { Traces } from './pages/traces.tsx'
import { Workflows } from './pages/workflows.tsx'
import { KeptProfile } from './parts/profile.tsx'

const LISTS: ReadonlyMap<string, FunctionComponent> = new Map([
  ['problems', Problems],
  ['running', Running],
  ['routes', Routes],
  ['dependencies', Dependencies],
  ['nodes', Nodes],
  ['clusters', Clusters],
  ['functions', Functions],
  ['topics', Topics],
  ['queues', Queues],
  ['workflows', Workflows],
  ['events', Events],
  ['cache', Caches],
  ['clients', Clients],
  ['traces', Traces],
  ['logs', Logs],
  ['calls', Calls],
  ['call-map', CallMap],
  ['changes', Changes],
  ['settings', Settings],
  ['tokens', Tokens],
])

export function contentOf(path: readonly string[]): ComponentChildren {
  const [kind = '', first, ...rest] = path
  if (first === undefined) {
    const List = LISTS.get(kind)
    if (List !== undefined) return <List />
    // The pages of additional systems are only known once the serving node has listed them.
    if (systems.value === undefined) return <p class="lead">Asking the node…</p>
    const shown = systems.value.filter((system) => system.path === kind)
    if (shown.length > 0) return <SystemPages systems={shown} />
  }
  const nested = kind === 'queues' ? queuePageOf(path.slice(1)) : twoPartPageOf(path)
  if (nested !== undefined) return nested
  if (path.join('/') === 'settings/nodes') return <ComparedSettings />
  if (first !== undefined && rest.length === 0) {
    switch (kind) {
      case 'problems':
        return <OneProblem id={first} />
      case 'nodes':
        return <OneNode id={first} />
      case 'functions':
        return <OneFunction name={first} />
      case 'topics':
        return <OneTopic name={first} />
      case 'profiles':
        return (
          <>
            <h1>Profile</h1>
            <KeptProfile id={first} />
          </>
        )
      case 'programs':
        return <OneProgram name={first} />
      case 'calls':
        return <OneCall id={first} />
    }
  }
  return (
    <Missing
      what="page"
      name={`/${path.join('/')}`}
      known={ENTRIES.map(({ path: known, title }) => ({ name: title, href: known }))}
    />
  )
}

function twoPartPageOf([kind, first, name, ...rest]: readonly string[]): ComponentChildren {
  if (first === undefined || name === undefined || rest.length > 0) return undefined
  if (kind === 'investigate') return <OneInvestigation kind={first} name={name} />
  if (kind === 'work') return <OneWork kind={first} name={name} />
  return kind === 'workflows' ? <OneWorkflow cluster={first} workflow={name} /> : undefined
}

function queuePageOf([cluster, name, part, id, ...rest]: readonly string[]): ComponentChildren {
  if (cluster === undefined || name === undefined || rest.length > 0) return undefined
  const queue = { cluster, name }
  if (part === undefined) return <OneQueue {...queue} />
  if (part !== 'jobs') return undefined
  return id === undefined ? <Jobs {...queue} /> : <OneJob {...queue} id={id} />
}
