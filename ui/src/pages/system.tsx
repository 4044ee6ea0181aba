/**
 * The page for an additional system of the nodes. The system's definition specifies what the page
 * is about and which tables it shows.
 */
import type { SystemPage } from '../../../src/core/wire/monitoring/management-systems.ts'
import { Filter } from '../parts/filter.tsx'
import { SystemTables } from '../parts/system-table.tsx'
import { visible } from '../words.ts'

/** @param systems The systems that share this page. */
export function SystemPages({ systems }: { readonly systems: readonly SystemPage[] }) {
  const used = systems.filter((system) => system.in_use)
  const [first] = systems
  return (
    <>
      <h1>{visible(first?.title ?? '')}</h1>
      {systems.map(({ about, in_use: isUsed, name, where_none: how }) => (
        <p key={name} class="lead">
          {visible(about)}
          {!isUsed && ` No node has this${how === '' ? '' : `: ${visible(how)}`}.`}
        </p>
      ))}
      {used.length > 0 && (
        <div class="filters">
          <Filter label="Filter by name, node or state" placeholder="Name, node, state" />
        </div>
      )}
      {used.map((system) => (
        <SystemTables key={system.name} system={system} />
      ))}
    </>
  )
}
