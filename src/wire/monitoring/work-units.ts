/** How the command line and the dashboard name and scale levels and profiles. */

export interface LevelUnit {
  readonly title: string
  /** The size of the unit that the title names. */
  readonly unit: number
}

const RESOURCES: ReadonlyMap<string, LevelUnit> = new Map([
  ['heap', { title: 'MB', unit: 2 ** 20 }],
  ['memory', { title: 'MB', unit: 2 ** 20 }],
  ['cpu', { title: '% of a core', unit: 1 }],
])

export function levelUnit(kind: string, name = ''): LevelUnit {
  return (kind === 'resource' && RESOURCES.get(name)) || { title: 'Count', unit: 1 }
}

/** Writes a value of a profile with its unit. */
export function profiledAmount(kind: 'cpu' | 'heap', value: number): string {
  return kind === 'cpu' ? `${Math.round(value)} ms` : `${(value / 2 ** 20).toFixed(1)} MB`
}
