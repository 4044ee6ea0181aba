/** Summarizes the results of many runs by kind of fault. */
import type { Run } from './run-seed.ts'
import type { FaultScore, SeedScore } from './score.ts'
import { KINDS } from './truth.ts'

const COLUMNS = [
  'kind',
  'faults',
  'first',
  'named after',
  'over after',
  'hence false',
  'under cause',
  'untrue problems',
] as const

export function tableOf(scores: readonly SeedScore[]): string {
  const rows = KINDS.flatMap((kind) => {
    const seeds = scores.filter(({ faults }) => faults.some((fault) => fault.kind === kind))
    const faults = seeds.flatMap((seed) => seed.faults).filter((fault) => fault.kind === kind)
    // In a run with several faults, a false diagnosis cannot be attributed to one of them.
    const alone = seeds.filter((seed) => seed.faults.length === 1)
    return faults.length === 0 ? [] : [rowOf(kind, faults, alone)]
  })
  const all = scores.flatMap(({ faults }) => faults)
  return alignedTable([COLUMNS, ...rows, rowOf('all', all, scores)])
}

/** Aligns the first column to the left, and the others to the right. */
export function alignedTable(table: readonly (readonly string[])[]): string {
  const widths = (table[0] ?? []).map((_, i) =>
    Math.max(...table.map((row) => row[i]?.length ?? 0)),
  )
  return table
    .map((row) =>
      row
        .map((cell, i) => (i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0)))
        .join('  '),
    )
    .join('\n')
}

function rowOf(
  name: string,
  faults: readonly FaultScore[],
  seeds: readonly SeedScore[],
): readonly string[] {
  const sum = (of: (fault: FaultScore) => number): number =>
    faults.reduce((total, fault) => total + of(fault), 0)
  const judged = faults.filter(({ isFirst }) => isFirst !== null)
  const consequences = sum((fault) => fault.consequences)
  const hence =
    sum((fault) => fault.hence) + seeds.reduce((n, { henceUntrue }) => n + henceUntrue.length, 0)
  const henceFalse =
    sum((fault) => fault.henceFalse.length) +
    seeds.reduce((n, { henceUntrue }) => n + henceUntrue.length, 0)
  const withUntrue = seeds.filter(({ untrue }) => untrue.length > 0).length
  return [
    name,
    String(faults.length),
    share(judged.filter(({ isFirst }) => isFirst).length, judged.length),
    seconds(judged.map(({ namedAfter }) => namedAfter)),
    seconds(judged.map(({ overAfter }) => overAfter)),
    `${henceFalse} of ${hence}`,
    share(consequences - sum(({ beside }) => beside.length), consequences),
    seeds.length === 0 ? '-' : `in ${withUntrue} of ${seeds.length}`,
  ]
}

function share(part: number, of: number): string {
  return of === 0 ? '-' : `${Math.round((100 * part) / of)} %`
}

/** Formats the median, and the number of runs in which the event never happened. */
function seconds(values: readonly (number | null)[]): string {
  if (values.length === 0) return '-'
  const known = values.filter((value) => value !== null).sort((a, b) => a - b)
  const never = values.length - known.length
  const middle = known[Math.floor(known.length / 2)]
  return `${middle === undefined ? '' : `${Math.round(middle)} s`}${never === 0 ? '' : ` (${never} never)`}`.trim()
}

/** Returns one line for each error in the diagnosis. */
export function complaintsOf({ faults, henceUntrue, seed, untrue }: SeedScore): string[] {
  const lines = faults.flatMap((fault) => [
    ...(fault.isFirst === false
      ? [
          `${fault.kind}: ${fault.namedAfter === null ? 'never first' : `first after ${Math.round(fault.namedAfter)} s, not all the time`}${fault.instead.length === 0 ? '' : `; instead: ${fault.instead.join('; ')}`}`,
        ]
      : []),
    ...fault.henceFalse.map((name) => `${fault.kind}: false hence: ${name}`),
    ...fault.beside.map((name) => `${fault.kind}: beside its cause: ${name}`),
    ...(fault.isFirst !== null && fault.overAfter === null
      ? [`${fault.kind}: still listed at the end`]
      : []),
  ])
  return [
    ...lines,
    ...untrue.map((name) => `untrue: ${name}`),
    ...henceUntrue.map((name) => `untrue hence: ${name}`),
  ].map((line) => `seed ${seed}: ${line}`)
}

/** Returns the timeline of one run: the faults, the repairs and the reported problems. */
export function timelineOf({ clusters, faults, looks, nodes, seed }: Run): string {
  const events = [
    ...faults.flatMap(({ begun, repaired, what }) => [
      { at: begun, lines: [`FAULT: ${what}`] },
      { at: repaired, lines: [`REPAIRED: ${what}`] },
    ]),
    ...looks.map(({ at, problems }) => ({
      at,
      lines:
        problems.length === 0
          ? ['no problems']
          : problems.flatMap(({ code, consequences, summary }) => [
              `${code}: ${summary}`,
              ...consequences.map((one) => `    hence ${one.code}: ${one.summary}`),
            ]),
    })),
  ].sort((a, b) => a.at - b.at)
  return [
    `seed ${seed}: ${nodes} nodes in ${clusters} clusters`,
    ...events.flatMap(({ at, lines }) =>
      lines.map((line, i) => `${i === 0 ? `${at.toFixed(0).padStart(4)} s` : '      '}  ${line}`),
    ),
  ].join('\n')
}
