/**
 * The clients page shows which clients are connected and which messages they hold, and lets the
 * user disconnect them.
 */
import type { ClientRow } from '../../../src/core/wire/monitoring/management-clients.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { nameOf, now, who } from '../data/fabric.ts'
import { Actions } from '../parts/actions.tsx'
import { Asked } from '../parts/asked.tsx'
import { Filter, NothingFound } from '../parts/filter.tsx'
import { Name } from '../parts/links.tsx'
import { Heads } from '../parts/listing.tsx'
import { workPage } from '../parts/work-table.tsx'
import { clock, counted, duration, named, whole } from '../words.ts'

const EVERY_MS = 5_000

export function Clients() {
  const node = parameter('node')
  const text = parameter('q')
  const query = { limit: 1000, ...(node && { node }), ...(text && { text }) }
  const state = useAnswer('/clients', { query }, EVERY_MS)
  return (
    <>
      <h1>Clients</h1>
      <p class="lead">
        {'Programs that are connected to nodes of cluster '}
        <bdi>{named(who.value?.node.cluster_id ?? '')}</bdi>
        {'. A disconnected client can connect again. To keep it out, revoke its token.'}
      </p>
      <div class="filters">
        <Filter label="Filter by program, address or token" placeholder="Program, address, token" />
        {node !== undefined && (
          <span>
            {'Only of '}
            <bdi>{named(nameOf(node))}</bdi>
            {'. '}
            <a href={link(null, { node: null })}>Of all nodes</a>
          </span>
        )}
      </div>
      <Asked state={state.value}>
        {({ answered, asked, clients, connected }) => (
          <>
            {answered < asked && (
              <p class="warn">{`${counted(asked - answered, 'node')} did not answer: their clients are missing here.`}</p>
            )}
            {clients.length === 0 && <NoClients isFiltered={(node ?? text) !== undefined} />}
            {clients.length > 0 && <ClientTable rows={clients} />}
            {connected > clients.length && (
              <p class="faint">{`${whole(clients.length)} of ${whole(connected)}: filter to see others.`}</p>
            )}
          </>
        )}
      </Asked>
    </>
  )
}

function NoClients({ isFiltered }: { readonly isFiltered: boolean }) {
  return isFiltered ? (
    <NothingFound path="/clients" what="client" />
  ) : (
    <p class="nothing">No client is connected.</p>
  )
}

function ClientTable({ rows }: { readonly rows: readonly ClientRow[] }) {
  return (
    <table>
      <Heads>
        {[
          ['Program'],
          ['Connected to', 'w-short p2'],
          ['Token', 'w-short p2', 'The name of its token, key or certificate'],
          ['Since', 'w-time p2'],
          ['Subscriptions', 'num w-time p2'],
          ['Calls', 'num w-number p2', 'Calls that are still waiting for an answer'],
          ['Messages in hand', 'w-held'],
          [
            <span key="" class="unseen">
              What you can do
            </span>,
            'w-short',
          ],
        ]}
      </Heads>
      <tbody>
        {rows.map((row) => (
          <Client key={row.client_id} row={row} />
        ))}
      </tbody>
    </table>
  )
}

function Client({ row }: { readonly row: ClientRow }) {
  const { address, client_id: id, cluster_id: cluster, in_hand: inHand, program } = row
  return (
    <tr>
      <td class="wrap" title={named(id)}>
        {program === null ? (
          <bdi>{named(address)}</bdi>
        ) : (
          <a href={workPage('program', program.replace(/ \d+ on \S+$/, ''))}>
            <bdi>{named(program)}</bdi>
          </a>
        )}
        {program !== null && (
          <div class="under faint">
            <bdi>{named(address)}</bdi>
          </div>
        )}
      </td>
      <td class="p2">
        <Name kind="node" id={row.node_id}>
          {row.node_name}
        </Name>
      </td>
      <td class="p2">
        <bdi>{named(row.credential ?? '–')}</bdi>
      </td>
      <td class="p2">{clock(row.connected_at, now.value)}</td>
      <td class="num p2">{whole(row.subscriptions)}</td>
      <td class="num p2">{whole(row.calls)}</td>
      <td class="wrap">
        {inHand.length === 0 && '–'}
        {inHand.map(({ consumer, messages, node_id: node, queue, since }) => (
          <div key={`${node} ${queue} ${consumer}`}>
            {`${whole(messages)} of `}
            <Name kind="queue" id={`${cluster}/${queue}`}>
              {queue}
            </Name>
            {since !== null && `, for ${duration(now.value - since)}`}
          </div>
        ))}
      </td>
      <td>
        <Actions
          subject="client"
          id={`${cluster}/${id}`}
          name={program ?? address}
          thing={row}
          isQuiet
        />
      </td>
    </tr>
  )
}
