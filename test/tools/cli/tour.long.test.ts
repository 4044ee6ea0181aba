/**
 * Tests `npm start` as users see it: each node runs in its own process, and the dashboard shows the
 * problems that the tour has left behind.
 */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { endLeftovers, mpreg, startProgram } from '../../support/run-mpreg.ts'
import { TOUR_LINES } from './tour-lines.ts'

const folder = mkdtempSync(join(tmpdir(), 'mpreg-tour-test-'))

afterAll(() => {
  endLeftovers()
  rmSync(folder, { recursive: true, force: true })
})

describe('npm start', () => {
  it('gives a tour of a node, leaves it running for experiments, and exits cleanly', async () => {
    const states = () => readdirSync(folder).filter((name) => name.startsWith('mpreg-tour-'))
    const tour = startProgram(
      fileURLToPath(new URL('../../../src/tools/cli/start.ts', import.meta.url)),
      [],
      { TMPDIR: folder },
    )
    const [, url = ''] = await tour.printed(/^MPREG_URL=(.*)$/m)
    const [command = ''] = await tour.printed(/bin\/mpreg client call shop\.price .*$/m)
    for (const line of TOUR_LINES) {
      expect(tour.stdout).toMatch(line)
    }
    const words = command.replaceAll("'", '').split(' ').slice(1)
    expect(await mpreg(words, { MPREG_URL: url })).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('"amount": 1.2'),
    })
    expect(states()).toHaveLength(1)
    const [, dashboard = ''] = /^Dashboard: (\S+)\/ui\/$/m.exec(tour.stdout) ?? []
    const problems = async () => {
      const { problems } = (await (
        await fetch(`${dashboard}/mgmt/v1/problems?severity=critical`)
      ).json()) as {
        problems: { code: string }[]
      }
      return problems.map(({ code }) => code)
    }
    // A busy machine may cause additional problems.
    await vi.waitFor(async () => expect((await problems())[0]).toBe('queue_unattended'), {
      timeout: 60_000,
      interval: 200,
    })
    const [, mending = ''] = /healthy again: bin\/mpreg (.+)$/m.exec(tour.stdout) ?? []
    expect(mending).toMatch(/^queue receive orders/)

    await tour.printed(/bin\/mpreg monitor status$/m)
    const env = { MPREG_URL: url, MPREG_MONITORING_URL: dashboard }
    const outputs = new Map<string, string>()
    for (const [, line = ''] of tour.stdout.matchAll(
      /^ {2}bin\/mpreg ((?:client|queue|cache) .+)$/gm,
    )) {
      const { code, stdout } = await mpreg(
        line.replace(/ +#.*/, '').replaceAll("'", '').split(' '),
        env,
      )
      expect({ line, code }).toEqual({ line, code: line.includes('# fails') ? 1 : 0 })
      outputs.set(line, stdout)
    }
    expect(outputs.get('client list-peers --format table')?.split('\n').length).toBeLessThan(15)
    expect(outputs.get('queue receive orders --max 10')).toContain('plum')
    await vi.waitFor(async () => expect(await problems()).not.toContain('queue_unattended'), {
      timeout: 60_000,
      interval: 200,
    })
    const found = /Found after \d+ s: .*price\.quote.* 1\.1\.0/
    await vi.waitFor(() => expect(tour.stdout).toMatch(found), { timeout: 240_000, interval: 500 })
    tour.process.kill('SIGTERM')
    expect(await tour.finished).toMatchObject({ code: 0, stderr: '' })
    expect(states()).toEqual([])
  })
})
