/**
 * Tests `npm start` as users see it: each node runs in its own process, and the doctor names the
 * service that the tour has broken.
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
    expect(outputs.get('queue receive orders --max 10')).toMatch(/order\W+5/)

    await vi.waitFor(() => expect(tour.stdout).toContain('# rolls it back'), {
      timeout: 240_000,
      interval: 500,
    })
    const [, report = ''] = tour.stdout.split('\n$ bin/mpreg doctor')
    expect(report).toMatch(
      /^warning: Calls of 'checkout' .* 'delivery\.estimate' of shipping in version 1\.1\.0 take/m,
    )
    expect(report).toContain(
      'storefront checkout → orders order.place → inventory stock.reserve → shipping delivery.estimate',
    )
    expect(report).toContain('what to do: Undo that change, if you can. Otherwise: Run mpreg trace')
    tour.process.kill('SIGTERM')
    expect(await tour.finished).toMatchObject({ code: 0, stderr: 'Nodes examined: 5.\n' })
    expect(states()).toEqual([])
  })
})
