/** Draws an account as two stacked bars on one scale, before and now, with a label on each part. */
import type {
  Account,
  AccountTerm,
} from '../../../src/core/wire/monitoring/management-investigation.ts'
import { accountAmount } from '../../../src/core/wire/monitoring/work-units.ts'
import { named } from '../words.ts'

type Part = Pick<AccountTerm, 'amount' | 'count' | 'is_cause' | 'label'>
type Time = keyof Part['amount']

/** Further terms are drawn as one part. */
const PARTS_MAX = 4
/** A part of the longer bar that is smaller than this is too narrow to be told apart. */
const SHARE_MIN = 0.02

interface AccountBarsProps {
  readonly account: Account
  readonly titles: readonly [before: string, now: string]
}

export function AccountBars({ account, titles }: AccountBarsProps) {
  const { amount, measure } = account
  const scale = Math.max(amount.before, amount.now)
  if (scale <= 0) return null
  const parts = partsOf(account.terms, scale)
  // The labels stand at the longer bar, where the parts are widest.
  const labelled: Time = amount.now >= amount.before ? 'now' : 'before'
  const width = (value: number) => `${(100 * Math.max(0, value)) / scale}%`
  const toneOf = (part: Part, at: number) => {
    if (!part.is_cause) return `tone-${(parts.length - at) % 2}`
    return at === parts.length - 1 ? 'cause' : 'cause lesser'
  }
  const bar = (time: Time, title: string) => (
    <>
      <div class="account-title">
        <span class="quiet">{title}</span> <b>{accountAmount(measure, amount[time])}</b>
      </div>
      <div class="account-bar">
        {parts.map(
          (part, at) =>
            part.amount[time] > 0 && (
              <span
                key={at}
                class={toneOf(part, at)}
                style={{ width: width(part.amount[time]) }}
                title={`${named(part.label)}: ${accountAmount(measure, part.amount[time])}`}
              />
            ),
        )}
      </div>
    </>
  )
  const startOf = (at: number) =>
    parts.slice(0, at).reduce((sum, part) => sum + Math.max(0, part.amount[labelled]), 0)
  const labels = parts.map((part, at) => {
    const middle = startOf(at) + Math.max(0, part.amount[labelled]) / 2
    return { part, at, middle, isLeft: middle <= scale / 2 }
  })
  // Labels begin in the middle and move outwards, and each ends before the next line on its way.
  const rows = [
    ...labels.filter(({ isLeft }) => !isLeft),
    ...labels.filter(({ isLeft }) => isLeft).reverse(),
  ]
  const leftEdge = Math.max(0, ...labels.flatMap(({ isLeft, middle }) => (isLeft ? middle : [])))
  const [first, second] = [bar('before', titles[0]), bar('now', titles[1])]
  return (
    <figure class="account">
      {first}
      {labelled === 'now' && second}
      <ul class="account-labels">
        {(parts.length > 1 || parts[0]?.is_cause ? rows : []).map(
          ({ at, isLeft, middle, part }, row) => (
            <li key={at} class={isLeft ? 'left' : 'right'}>
              {rows.slice(row).map((below) => (
                <i
                  key={below.at}
                  class={below.at === at ? 'end' : ''}
                  style={{ left: width(below.middle) }}
                />
              ))}
              <span
                style={
                  isLeft
                    ? { marginLeft: width(middle) }
                    : { marginLeft: width(leftEdge), marginRight: width(scale - middle) }
                }
              >
                <bdi class={part.is_cause ? 'cause' : ''}>{named(part.label)}</bdi>{' '}
                <span class="quiet">{numbersOf(part, measure)}</span>
              </span>
            </li>
          ),
        )}
      </ul>
      {labelled === 'before' && second}
    </figure>
  )
}

/** Puts the causes last, so that the parts that have not changed stand above each other. */
function partsOf(terms: readonly AccountTerm[], scale: number): Part[] {
  const sizeOf = ({ amount }: Part) => Math.max(amount.before, amount.now)
  const shown = terms
    .toSorted((a, b) => Number(b.is_cause) - Number(a.is_cause) || sizeOf(b) - sizeOf(a))
    .filter((term) => term.is_cause || sizeOf(term) >= SHARE_MIN * scale)
    .slice(0, PARTS_MAX)
  const small = terms.filter((term) => !shown.includes(term))
  const sum = (time: Time) => small.reduce((all, { amount }) => all + amount[time], 0)
  const amount = { before: sum('before'), now: sum('now') }
  const others = small.length > 1 ? [{ label: 'everything else', is_cause: false, amount }] : small
  return [...others, ...shown.toSorted((a, b) => a.share - b.share)]
}

function numbersOf({ amount, count }: Part, measure: Account['measure']): string {
  const [before, now] = [amount.before, amount.now].map((one) => accountAmount(measure, one))
  const amounts = before === now ? `${now}, as before` : `${before} → ${now}`
  if (count === undefined || measure !== 'time' || count.now < 1.2 * count.before) return amounts
  return `${amounts}, ${accountAmount('open', count.before)} → ${accountAmount('open', count.now)} times`
}
