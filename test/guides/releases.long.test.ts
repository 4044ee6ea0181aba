/** Runs the script of the deploy guide until each verdict that needs measurements. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { deployedApp } from './deployed-app.ts'

/** The detectors need three whole intervals of the first release. */
const BASELINE_MS = 45_000

it('keeps a good release and one without enough traffic, and rolls back one that fails', async () => {
  const deployed = async (perSecond: number, words: string) => {
    const { deploy, rolledOut } = await deployedApp(perSecond)
    await sleep(BASELINE_MS)
    return { ...(await deploy(words)), rolledOut }
  }
  const [good, quiet, failing] = await Promise.all([
    deployed(5, 'r2 r1 --warm-up 10'),
    deployed(0.2, 'r2 r1 --warm-up 10 --wait 90'),
    deployed(5, 'failing r1'),
  ])
  expect(good).toMatchObject({ code: 0, rolledOut: ['r1', 'r2'] })
  expect(good.stdout).toContain('has made nothing worse than release r1')
  expect(quiet).toMatchObject({ code: 0, rolledOut: ['r1', 'r2'] })
  expect(quiet.stdout).toContain('not enough traffic: ')
  expect(failing).toMatchObject({ code: 1, rolledOut: ['r1', 'failing', 'r1'] })
  expect(failing.stdout).toMatch(/^bad: .*calls of 'price'.*no such currency/m)
}, 600_000)
