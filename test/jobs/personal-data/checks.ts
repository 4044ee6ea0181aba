/** With `MARKERS_REPORT=FILE`, each case also appends a table of all that it finds to that file. */

import { appendFileSync } from 'node:fs'
import { expect } from 'vitest'
import { withKeys } from '../encryption/keys.ts'
import { MARKER_NAMES, MARKERS, type MarkerName, WORDS } from './markers.ts'
import { plantMarkers } from './plant.ts'
import { findMarkers, type Places, readPlaces, SHOWN_RECORD, STORED_RECORD } from './search.ts'
import { CLUSTER, type SiteOptions, startSite, TOKENS } from './site.ts'

const STRICT = { withholdErrorMessages: true }

/** No erasure reaches what has left the processes. */
const ALREADY_SENT = /^(?:log of the (?:node|clients)|alerts|traces)$/
/** These have only the strict form of a cause. */
const READERS_JOB = ['reader /mgmt/v1/queues/{cluster}/{name}/jobs/{id}', 'reader MCP job']
/** Each of these must tell the operator about the failed query. */
const TELLING = [
  'alerts',
  'log of the clients',
  'log of the node',
  'reader /mgmt/v1/problems',
  'reader /mgmt/v1/work',
  ...READERS_JOB,
]

export async function expectValuesOnlyInRecords(storage: SiteOptions['storage']): Promise<void> {
  const places = await search({ storage })
  const isValue = (name: MarkerName) => !WORDS.some((word) => word === name)
  const leaks = Object.entries(findMarkers(places, STORED_RECORD, SHOWN_RECORD))
    .filter(([, names]) => names.some(isValue))
    .map(([place, names]) => `${place}: ${names.filter(isValue).join(' ')}`)
  expect(leaks).toEqual([])
  expect(silentAbout(places, 'invalid input syntax for type uuid')).toEqual(READERS_JOB)
  for (const place of READERS_JOB) expect(silentAbout(places, '22P02')).not.toContain(place)
}

export async function expectWordsOnlyInRecords(storage: SiteOptions['storage']): Promise<void> {
  const places = await search({ storage, settings: STRICT, clientOptions: STRICT })
  expect(findMarkers(places, STORED_RECORD, SHOWN_RECORD)).toEqual({})
  expect(silentAbout(places, '22P02')).toEqual([])
}

export async function expectNothingWithEncryption(storage: SiteOptions['storage']): Promise<void> {
  const nodeOptions = { encryption: withKeys('k1') }
  const site = await startSite({ storage, nodeOptions, clientOptions: STRICT })
  await plantMarkers(site)
  const places = await readPlaces(site)
  expect(findMarkers(places, SHOWN_RECORD)).toEqual({})
  expect(Object.values(findMarkers(places)).flat()).toEqual(
    expect.arrayContaining(['input', 'stepResult', 'output', 'deadLetter', 'jobCause']),
  )
  expect(silentAbout(places, '22P02')).toEqual([])
}

export async function expectNothingAfterErasure(storage: SiteOptions['storage']): Promise<void> {
  const site = await startSite({ storage })
  const tags = { customer: 'c-17' }
  await plantMarkers(site, { tags })
  expect((await site.node.erase({ tags })).runs).toBeGreaterThan(0)
  expect(findMarkers(await readPlaces(site), ALREADY_SENT)).toEqual({})
}

async function search(options: SiteOptions): Promise<Places> {
  const site = await startSite(options)
  await plantMarkers(site)
  // A reader must not be able to guess a value by searching for it.
  for (const [role, token] of Object.entries(TOKENS)) {
    const path = `/mgmt/v1/queues/${CLUSTER}/reports/jobs?error=${MARKERS.jobQuery}`
    const { jobs } = (await (await site.ask(path, token)).json()) as { jobs: unknown[] }
    expect(jobs.length > 0, role).toBe(role === 'operator')
  }
  const places = await readPlaces(site)
  const found = findMarkers(places)
  const rows = Object.entries(found).map(([place, names]) => `| ${place} | ${names.join(', ')} |\n`)
  const table = `\n## ${JSON.stringify(options)}\n\n| Place | Markers |\n| --- | --- |\n${rows.sort().join('')}`
  if (process.env.MARKERS_REPORT) appendFileSync(process.env.MARKERS_REPORT, table)
  // The search proves nothing unless it finds the markers where they belong.
  const seen = Object.values(found).flat()
  const unstored = [
    'callArgument',
    'callCause',
    'hookQuery',
    'hookCause',
    'messageCause',
    'soughtAddress',
  ]
  expect(MARKER_NAMES.filter((name) => !seen.includes(name) && !unstored.includes(name))).toEqual(
    [],
  )
  return places
}

function silentAbout(places: Places, text: string): string[] {
  return TELLING.filter((place) => !places.get(place)?.join().includes(text))
}
