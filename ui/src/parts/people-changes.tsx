/**
 * Shows the audit log of the last weeks: who changed, or tried to change, what on the cluster's
 * nodes.
 */
import type { AuditRecord } from '../../../src/core/wire/monitoring/management-history.ts'
import { actionOf } from '../data/actions.ts'
import { useAnswer } from '../data/answer.ts'
import { nameOf, now } from '../data/fabric.ts'
import { clock, counted, machineOf, named, visible, whole } from '../words.ts'
import { TakeBack } from './actions.tsx'
import { alike, gist } from './alike.ts'
import { Asked } from './asked.tsx'
import { Command } from './command.tsx'
import { isFound, NothingFound } from './filter.tsx'
import { Glyph } from './glyph.tsx'
import { Sentence } from './links.tsx'
import { Heads } from './listing.tsx'

const EVERY_MS = 10_000
const LAST_SECONDS = 90 * 86_400

export function PeopleChanges() {
  const state = useAnswer('/audit', { query: { last: LAST_SECONDS, limit: 1000 } }, EVERY_MS)
  return (
    <Asked state={state.value}>
      {({ answered, asked, page, records }) => {
        const shown = records.filter((one) =>
          isFound(one.text, one.actor, one.address, nameOf(one.node_id)),
        )
        if (records.length === 0)
          return <p class="nothing">The audit logs of this cluster’s nodes contain no changes.</p>
        return (
          <>
            {asked > answered && (
              <p class="warn">{`${counted(asked - answered, 'node')} did not answer, so some records may be missing.`}</p>
            )}
            {shown.length === 0 ? (
              <NothingFound path="/changes" what="change" />
            ) : (
              <table class="system">
                <Heads>
                  {[
                    ['At', 'w-number'],
                    ['What'],
                    ['By', 'w-short'],
                    ['Recorded by', 'w-short p2'],
                    ['How to undo', 'why p2'],
                  ]}
                </Heads>
                <tbody>
                  {alike(shown, groupKeyOf).map(({ all, latest: one }) => (
                    <tr key={one.id}>
                      <td>{clock(one.at, now.value)}</td>
                      <td class="wrap words">
                        {one.outcome === 'refused' && (
                          <>
                            <Glyph mark="warning" isQuiet />
                            {'Refused: '}
                          </>
                        )}
                        <Sentence text={one.text} subjects={one.subjects} />
                        <Reason>{one.reason}</Reason>
                        {all.length > 1 && (
                          <span class="faint">{` And ${whole(all.length - 1)} more like it.`}</span>
                        )}
                        <div class="below">
                          <WayBack change={one} id={one.id} />
                        </div>
                      </td>
                      <td>
                        <bdi title={one.address}>{named(personOf(one))}</bdi>
                      </td>
                      <td class="p2">
                        <bdi>{named(nameOf(one.node_id))}</bdi>
                      </td>
                      <td class="why wrap words p2">
                        <WayBack change={one} id={one.id} />
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            )}
            {page.total > records.length && (
              <p class="faint">{`These are the latest ${records.length} of ${page.total} records. To see more, run mpreg audit list with --limit.`}</p>
            )}
          </>
        )
      }}
    </Asked>
  )
}

/** Shows the reason that the user gave for a change. */
export function Reason({ children: reason }: { readonly children: string | null | undefined }) {
  return reason ? <span class="quiet">{` (${visible(reason)})`}</span> : null
}

interface WayBackProps {
  readonly change: Pick<AuditRecord, 'taken_back' | 'undo' | 'undo_call'>
  /** The id of the change's audit record. */
  readonly id: string
}

/**
 * Shows how to undo a change: a button if the current user may do so, and otherwise the CLI
 * command.
 */
export function WayBack({ change: { taken_back: by, undo, undo_call: call }, id }: WayBackProps) {
  if (by !== undefined)
    return <span class="quiet">{`Undone by ${named(by.actor)} at ${clock(by.at, now.value)}`}</span>
  if (call && actionOf(call) !== undefined) return <TakeBack call={call} recordId={id} />
  return undo === null ? null : <Command>{undo}</Command>
}

/**
 * Returns the display name of the actor. An anonymous actor is identified by the host from which
 * the change was made.
 */
export function personOf({ actor, node_id: at }: AuditRecord): string {
  return actor === 'this machine' ? `the machine of ${nameOf(at)}` : machineOf(actor)
}

/**
 * Returns the key for grouping similar records. One click can cause many of them, and they occur
 * within the same minute.
 */
function groupKeyOf(record: AuditRecord): string {
  const { actor, at, id, outcome, subjects, text, undo, undo_call: call } = record
  if (undo !== null || call) return id
  const names = subjects.map((subject) => subject.text)
  return [actor, outcome, Math.floor(at / 60), gist(text, names)].join('\n')
}
