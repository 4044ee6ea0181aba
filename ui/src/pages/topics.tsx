/** The topics page shows who would receive a message published on a topic, and who would not. */
import { parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { Asked } from '../parts/asked.tsx'
import { Candidates } from '../parts/candidates.tsx'
import { Commands } from '../parts/command.tsx'
import { Filter, isFound } from '../parts/filter.tsx'
import { Glyph } from '../parts/glyph.tsx'
import { Heads } from '../parts/listing.tsx'
import { PublishedTopics } from '../parts/work-lists.tsx'
import { amount, counted, named, visible, whole } from '../words.ts'

const EVERY_MS = 5_000

export function Topics() {
  const state = useAnswer('/catalog?type=topics', { query: { limit: 1000 } }, EVERY_MS)
  const topic = parameter('q')
  return (
    <>
      <h1>Topics</h1>
      <p class="lead">
        Patterns that have subscribers. Type a topic to see which subscribers would receive a
        message, and which would not.
      </p>
      <div class="filters">
        <Filter label="A topic, or a part of a pattern" placeholder="orders.eu.created" />
      </div>
      {/* Only a concrete topic can be published to, so skip this for input with wildcards. */}
      {topic !== undefined && !/[*#]/.test(topic) && <Hearers topic={topic} />}
      <PublishedTopics />
      <Asked state={state.value}>
        {({ topics }) => {
          const shown = topics.filter(({ clusters, pattern }) => isFound(pattern, ...clusters))
          if (topics.length === 0) {
            return (
              <p class="nothing">
                There are no subscriptions. To subscribe, run{' '}
                <code>mpreg client subscribe 'orders.#'</code>.
              </p>
            )
          }
          return (
            <section>
              <table>
                <Heads>
                  {[
                    ['Pattern', 'w-nodes'],
                    ['Subscribers', 'num w-short'],
                    ['Nodes', 'num w-number p2'],
                    ['Messages/s', 'num w-short'],
                    ['Clusters', 'why p2'],
                  ]}
                </Heads>
                <tbody>
                  {(shown.length === 0 ? topics : shown).map(
                    ({ clusters, messages_per_second: rate, nodes, pattern, subscribers }) => (
                      <tr key={pattern}>
                        <td title={named(pattern)}>
                          <bdi>{named(pattern)}</bdi>
                        </td>
                        <td class="num">{whole(subscribers)}</td>
                        <td class="num p2">{whole(nodes)}</td>
                        <td class="num">{amount(rate)}</td>
                        <td class="why quiet p2">{clusters.map(named).join(', ')}</td>
                      </tr>
                    ),
                  )}
                </tbody>
              </table>
            </section>
          )
        }}
      </Asked>
    </>
  )
}

export function Hearers({ topic }: { readonly topic: string }) {
  const state = useAnswer('/routes/resolve', { query: { topic } })
  return (
    <Asked
      state={state.value}
      missing={<p class="answer">{`No subscriber would receive ${named(topic)}.`}</p>}
    >
      {({ resolution: { candidates, commands, reason } }) => {
        const isHeard = candidates.some(({ chosen }) => chosen)
        return (
          <>
            <p class="answer" role="status">
              <Glyph mark={isHeard ? 'ok' : 'info'} isQuiet />
              <span>{visible(reason) || counted(candidates.length, 'subscriber')}</span>
            </p>
            <Candidates groups={candidates} />
            <Commands>{commands}</Commands>
          </>
        )
      }}
    </Asked>
  )
}
