/** Follows the logs of all nodes of the cluster in one list. */
import { useSignal } from '@preact/signals'
import { parameter } from '../address.ts'
import { useFeed } from '../data/feed.ts'
import { followedLog } from '../data/followed-log.ts'
import { Followed } from '../parts/followed.tsx'
import { LEVELS, LogLines } from '../parts/log-lines.tsx'
import { parameterList, QueryChoice, QueryField } from '../parts/query-fields.tsx'
import { TraceTabs } from '../parts/trace-tabs.tsx'

const LEVEL_TITLES = {
  '': 'all levels',
  ...Object.fromEntries(LEVELS.map((level) => [level, `${level} and above`])),
}

export function Logs() {
  // This is not in the URL, because opening a link must not change what the nodes log.
  const isSwitchedOn = useSignal(false)
  const filter = {
    text: parameter('text'),
    id: parameter('id'),
    level: parameter('level'),
    scope: parameterList('scope'),
    node: parameterList('node'),
  }
  const hasScopes = filter.scope.length > 0
  const options = { keepsScopesOn: hasScopes && isSwitchedOn.value }
  const feed = useFeed(JSON.stringify([filter, options]), () => followedLog(filter, options))
  return (
    <>
      <h1>Logs</h1>
      <TraceTabs current="logs" />
      <p class="lead">
        What MPREG logs on all nodes of this cluster, newest first. The application's own log is not
        included.
      </p>
      <div class="ask query">
        <QueryField name="text" label="Text" isWide />
        <QueryField name="id" label="Id" hint="any id" />
        <QueryChoice name="level" label="Level" titles={LEVEL_TITLES} />
        <QueryField name="node" label="Node" />
        <QueryField name="scope" label="Scope" hint="fabric.router" />
      </div>
      {hasScopes && (
        <div class="filters">
          <label>
            <input
              type="checkbox"
              checked={isSwitchedOn}
              onChange={({ currentTarget }) => (isSwitchedOn.value = currentTarget.checked)}
            />
            Switch on its DEBUG lines while I watch
          </label>
        </div>
      )}
      <Followed feed={feed}>{(lines) => <LogLines lines={lines} />}</Followed>
    </>
  )
}
