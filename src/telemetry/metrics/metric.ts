/**
 * A metric as it is declared: what it is called, what it means, and how it is read from the part of
 * the node that counts. The same declaration gives the exposition for Prometheus and a line of
 * docs/reference/metrics.md.
 */
import type { Histogram } from '../../base/index.ts'

export type MetricValue = number | Histogram
export interface Sample {
  /** One for each of the metric's labels, in their order. */
  readonly labels: readonly string[]
  readonly value: MetricValue
}

/** What becomes of the series beyond the bound: the sum of them, or the one that matters most. */
export type Overflow = 'sum' | 'lowest' | 'highest'

export interface Metric<Source> {
  /** Of a counter without `_total`, which the exposition adds. */
  readonly name: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  /** Base unit, with which the name ends; undefined for plain numbers. */
  readonly unit: 'seconds' | 'bytes' | 'ratio' | undefined
  readonly labels: readonly string[]
  readonly overflow: Overflow
  /**
   * The event after which it reads differently, or one for each value of its label; empty: not
   * named. For the tests of programs that declare metrics.
   */
  readonly movedBy: MovedBy
  /** Undefined or empty: this node has no such thing, and the metric is left out. */
  read(source: Source): readonly Sample[]
}

/** A metric and what was read of it. */
export interface MetricReading {
  readonly metric: Omit<Metric<never>, 'read'>
  readonly samples: readonly Sample[]
}

/** Metrics that stand together in the guide. */
export interface MetricSection<Source> {
  readonly title: string
  readonly metrics: readonly Metric<Source>[]
}

/** What a source may give instead of a number when it has none. */
type Figure = MetricValue | null | undefined
type Plain<Source> = (source: Source) => Figure
/** Pairs of a label and its value, or an object of them. */
type Figures =
  | Iterable<readonly [label: string, value: Figure]>
  | Readonly<Partial<Record<string, Figure>>>
type Labelled<Source> = (source: Source) => Figures | undefined

type MovedBy = string | Readonly<Record<string, string>>
interface Shape {
  readonly overflow?: Overflow
}
/**
 * What follows the help text: the function that reads. Programs may name the event that moves the
 * metric before it.
 */
type Reader<Read> = [read: Read] | [movedBy: MovedBy, read: Read, shape?: Shape]

export function counter<Source>(
  name: string,
  help: string,
  movedBy: MovedBy,
  read: Plain<Source>,
): Metric<Source>
export function counter<Source>(name: string, help: string, read: Plain<Source>): Metric<Source>
export function counter<Source>(
  name: string,
  help: string,
  ...reader: Reader<Plain<Source>>
): Metric<Source> {
  return metric('counter', name, help, [], reader, plain)
}

export function gauge<Source>(
  name: string,
  help: string,
  movedBy: MovedBy,
  read: Plain<Source>,
): Metric<Source>
export function gauge<Source>(name: string, help: string, read: Plain<Source>): Metric<Source>
export function gauge<Source>(
  name: string,
  help: string,
  ...reader: Reader<Plain<Source>>
): Metric<Source> {
  return metric('gauge', name, help, [], reader, plain)
}

export function counterBy<Source>(
  label: string,
  name: string,
  help: string,
  movedBy: MovedBy,
  read: Labelled<Source>,
): Metric<Source>
export function counterBy<Source>(
  label: string,
  name: string,
  help: string,
  read: Labelled<Source>,
): Metric<Source>
export function counterBy<Source>(
  label: string,
  name: string,
  help: string,
  ...reader: Reader<Labelled<Source>>
): Metric<Source> {
  return metric('counter', name, help, [label], reader, labelled)
}

export function gaugeBy<Source>(
  label: string,
  name: string,
  help: string,
  movedBy: MovedBy,
  read: Labelled<Source>,
  shape?: Shape,
): Metric<Source>
export function gaugeBy<Source>(
  label: string,
  name: string,
  help: string,
  read: Labelled<Source>,
): Metric<Source>
export function gaugeBy<Source>(
  label: string,
  name: string,
  help: string,
  ...reader: Reader<Labelled<Source>>
): Metric<Source> {
  const declared = metric('gauge', name, help, [label], reader, labelled)
  return reader.length === 3 ? { ...declared, ...reader[2] } : declared
}

/** The histograms record milliseconds; the exposition shows seconds. */
export function histogramBy<Source>(
  label: string,
  name: string,
  help: string,
  read: Labelled<Source>,
): Metric<Source> {
  return metric('histogram', name, help, [label], [read], labelled)
}

/** A gauge of value 1 whose labels are the information. */
export function info<Source>(
  name: string,
  help: string,
  labels: readonly string[],
  read: (source: Source) => readonly string[],
): Metric<Source> {
  return metric('gauge', name, help, labels, [read], () => (source) => [
    { labels: read(source), value: 1 },
  ])
}

/**
 * Metrics that each show one member of the same counts.
 * @param rows help text and member by the name of the metric
 */
export function metricTable<Source, Member extends string>(
  kind: typeof counter | typeof gauge,
  countsOf: (source: Source) => Readonly<Record<Member, Figure>> | undefined,
  rows: Readonly<Record<string, readonly [help: string, member: Member]>>,
): Metric<Source>[] {
  return Object.entries(rows).map(([name, [help, member]]) =>
    kind(name, help, (source: Source) => countsOf(source)?.[member]),
  )
}

const UNITS = ['seconds', 'bytes', 'ratio'] as const

function metric<Source, Read>(
  type: Metric<Source>['type'],
  name: string,
  help: string,
  labels: readonly string[],
  reader: Reader<Read>,
  toSamples: (read: Read) => Metric<Source>['read'],
): Metric<Source> {
  return {
    name: `mpreg_${name}`,
    type,
    help,
    unit: UNITS.find((unit) => name.endsWith(`_${unit}`)),
    labels,
    overflow: 'sum',
    movedBy: reader.length === 1 ? '' : reader[0],
    read: toSamples(reader.length === 1 ? reader[0] : reader[1]),
  }
}

function plain<Source>(read: Plain<Source>): Metric<Source>['read'] {
  return (source) => {
    const value = read(source)
    return value === undefined || value === null ? [] : [{ labels: [], value }]
  }
}

function labelled<Source>(read: Labelled<Source>): Metric<Source>['read'] {
  return (source) => {
    const figures = read(source) ?? []
    const samples: Sample[] = []
    for (const [label, value] of isIterable(figures) ? figures : Object.entries(figures))
      if (value !== undefined && value !== null) samples.push({ labels: [label], value })
    return samples
  }
}

function isIterable(figures: Figures): figures is Extract<Figures, Iterable<unknown>> {
  return Symbol.iterator in figures
}
