/** Reads all SQL of the sources and of a migrated database, and looks for other ways to a job. */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { Client } from 'pg'
import { beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../../scripts/bootstrap.mjs'
import { LIFE_CYCLE } from '../../../../src/jobs/server/front/jobs/job-life-cycle.ts'
import { EVENTS } from '../../../../src/jobs/storage/postgres/life-cycle.ts'
import { declared } from '../../../node/storage/declared-statements.ts'
import { createPostgresServer, isPostgresNeeded } from '../../../node/storage/postgres-server.ts'

type Sql = { readonly place: string; readonly text: string }

/** Matches an update that assigns one of the columns. */
const update = (table: string, columns: string): string =>
  String.raw`UPDATE mpreg\.${table}\b(?:(?!\bUPDATE mpreg|RETURNING|[;\x60])[^])*?(?:SET|,)\s+(?:${columns}) =`
const CHANGES_STATE = new RegExp(
  String.raw`INTO mpreg\.job\b|${update('job', 'state|ended|is_closed|attempt_log')}`,
)
const SEARCHES_TEXT =
  /(?:starts_with|split_part|strpos|left|regexp_\w+|message_option)\([^,)]*\b(?:body|message|reason|error|detail)\b|\b(?:body|reason|error|detail)'? (?:~|LIKE|= '\w)/

/** Matches the statement of an event, whatever rows and states it was given. */
function patternOf(event: keyof typeof EVENTS): RegExp {
  const escaped = (ids: string) =>
    EVENTS[event]('HOLE', ids as never)
      .trim()
      .replace(/[^\w\s]/g, '\\$&')
      .replaceAll('HOLE', '(?:(?!UPDATE|INSERT)[^;])+?')
  return new RegExp(`${escaped('HOLE')}|${escaped('new')}`, 'g')
}

const NAMES = Object.keys(EVENTS) as (keyof typeof EVENTS)[]
const placesOf = (pattern: RegExp, all: readonly Sql[]): string[] =>
  all.flatMap(({ place, text }) => (pattern.test(text) ? place : [])).sort()

describe('the sources', () => {
  const sources = globSync('src/**/*.ts', { cwd: root })
    .filter((name) => !/\.test\.ts$|migrations/.test(name))
    .map((name) => ({
      place: path.basename(name),
      text: readFileSync(path.join(root, name), 'utf8'),
    }))
    .filter(({ text }) => /mpreg\.(job|message)/.test(text))

  it('have one statement for each event of the life cycle', () => {
    expect(new Set(NAMES)).toEqual(new Set(Object.values(LIFE_CYCLE).flatMap(Object.keys)))
  })

  it('change the state of a job in one file', () => {
    expect(placesOf(CHANGES_STATE, sources)).toEqual(['life-cycle.ts'])
  })

  it('search the text of a message only for its encryption and its time', () => {
    // `mpreg.resume_job` renews the time. `encrypted-rows.ts` takes its column as an argument.
    const others = sources.map((one) => ({
      ...one,
      text: one.text
        .replace('strpos(substr(m.body, time_start', '')
        .replace('length(substring(split_part(m.body', ''),
    }))
    expect(placesOf(SEARCHES_TEXT, others)).toEqual([])
  })
})

describe.runIf(isPostgresNeeded)(
  'the statements of a node and the functions of its database',
  () => {
    let all: Sql[]
    let withoutEvents: Sql[]

    beforeAll(async () => {
      const { openPostgresStorage } = await import('../../../../src/node/storage/index.ts')
      const server = await createPostgresServer()
      await server.start()
      const storage = openPostgresStorage({ url: server.url, cluster: 'one', node: 'one' })
      await storage.opened
      await storage.close()
      const client = new Client({ connectionString: server.url })
      await client.connect()
      const { rows } = await client.query<Sql>(
        "SELECT proname AS place, prosrc AS text FROM pg_proc WHERE pronamespace = 'mpreg'::regnamespace",
      )
      await client.end()
      all = [...declared, ...rows]
      const patterns = NAMES.map(patternOf)
      withoutEvents = all.map(({ place, text }) => ({
        place,
        text: patterns.reduce((rest, pattern) => rest.replace(pattern, ''), text),
      }))
      return () => server.dispose()
    })

    it('use the statement of every event', () => {
      expect(declared.length).toBeGreaterThan(100)
      expect(NAMES.filter((event) => placesOf(patternOf(event), all).length === 0)).toEqual([])
    })

    it('change the state of a job in no other way', () => {
      expect(placesOf(CHANGES_STATE, all).length).toBeGreaterThan(30)
      expect(placesOf(CHANGES_STATE, withoutEvents)).toEqual([])
    })
  },
)
