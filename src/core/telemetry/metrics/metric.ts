/**
 * Metric declarations: a metric's name, its meaning, and how to read it from the part of the node
 * that counts it. One declaration produces both the Prometheus exposition and a line in
 * docs/reference/metrics.md.
 */
import type { Histogram } from '../../base/index.ts'

export type MetricValue = number | Histogram
export interface Sample {
  /** The label values, in the order of the metric's labels. */
  readonly labels: readonly string[]
  readonly value: MetricValue
}

/** How series beyond the limit are combined: as their sum, or as the lowest or highest value. */
export type Overflow = 'sum' | 'lowest' | 'highest'

export interface Metric<Source> {
  /** The metric name. For a counter it omits `_total`, which the exposition adds. */
  readonly name: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  /** The base unit, with which the name ends. Undefined for plain numbers. */
  readonly unit: 'seconds' | 'bytes' | 'ratio' | undefined
  readonly labels: readonly string[]
  readonly overflow: Overflow
  /** The upper bounds of a histogram's buckets in seconds, if it does not have the usual ones. */
  readonly boundsSeconds?: readonly number[] | undefined
  /**
   * The event that changes the metric, or one such event per label value. It is empty if none is
   * named. Applications that declare metrics can use it in their tests.
   */
  readonly movedBy: MovedBy
  /**
   * Reads the samples. If there are none, the metric does not apply to this node and is omitted.
   */
  read(source: Source): readonly Sample[]
}

/** A metric with the samples that were read from it. */
export interface MetricReading {
  readonly metric: Omit<Metric<never>, 'read'>
  readonly samples: readonly Sample[]
}

/** A group of metrics that are documented together. */
export interface MetricSection<Source> {
  readonly title: string
  readonly metrics: readonly Metric<Source>[]
}

/** A metric value, or null or undefined if the source has none. */
type Figure = MetricValue | null | undefined
type Plain<Source> = (source: Source) => Figure
/** Values by label, either as pairs or as an object. */
type Figures =
  Iterable<readonly [label: string, value: Figure]> | Readonly<Partial<Record<string, Figure>>>
type Labelled<Source> = (source: Source) => Figures | undefined

type MovedBy = string | Readonly<Record<string, string>>
interface Shape {
  readonly overflow?: Overflow
}
/**
 * The arguments after the help text: the read function, optionally preceded by the event that
 * changes the metric.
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

/** Declares a gauge with the constant value 1, whose labels carry the information. */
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
 * Declares several metrics that each expose one field of the same counts object.
 * @param rows The help text and field name, by metric name.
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
