import { describe, expect, it } from 'vitest'
import { allInstancesOf, type Case, drawCase, kindOf, kindsOf } from './draw-case.ts'
import { USUAL_LOAD } from './draw-system.ts'
import { largeCase } from './large-case.ts'
import { FORMS, isEntry, isWatched, ratesOf, type System, usualMsOf } from './system.ts'

const ROUNDS = 4

function expectEachServiceReached({ services }: System): void {
  const names = services.map(({ name }) => name)
  const rates = ratesOf(services)
  expect(new Set(names).size).toBe(names.length)
  for (const [at, { edges, name }] of services.entries()) {
    expect(rates.get(name)).toBeGreaterThan(0)
    expect(edges.filter(({ callee }) => names.indexOf(callee) <= at)).toEqual([])
  }
}

describe.each(FORMS)('the cases of the form %s', (form) => {
  const cases = Array.from({ length: ROUNDS * kindsOf(form).length }, (_, at) =>
    drawCase({ seed: at + 1, form, kind: kindOf(at + 1, form) }),
  )
  const systems = cases.map(({ system }) => system)

  it('have each kind equally often, and are the same for the same seed', () => {
    const counts = Map.groupBy(cases, ({ kind }) => kind).values()
    expect([...counts].map(({ length }) => length)).toEqual(kindsOf(form).map(() => ROUNDS))
    expect(cases.map(drawCase)).toEqual(cases)
    expect(new Set(systems.map((one) => JSON.stringify(one))).size).toBe(cases.length)
  })

  it('have five to seven services without a cycle, all of which get work', () => {
    expect(new Set(systems.map(({ services }) => services.length))).toEqual(new Set([5, 6, 7]))
    for (const system of systems) expectEachServiceReached(system)
  })

  it('have the transports of their form, in one cluster or two', () => {
    const transports = systems.flatMap(({ services }) => services.map((one) => one.transport))
    const expected = { fabric: ['call', 'queue'], http: ['http'], mixed: ['call', 'http', 'queue'] }
    expect(new Set(transports)).toEqual(new Set(expected[form]))
    const clusters = systems.map(({ services }) => new Set(services.map((one) => one.cluster)).size)
    expect(new Set(clusters)).toEqual(new Set([1, 2]))
    const watched = systems.flatMap((system) =>
      system.services.map((one) => isWatched(system, one)),
    )
    const expectedWatched = { fabric: [false], http: [true], mixed: [false, true] }
    expect(new Set(watched)).toEqual(new Set(expectedWatched[form]))
  })

  it('let services share routes, but no function or queue', () => {
    const shared = systems.flatMap(({ services }) =>
      services.filter((one) => services.some((other) => other !== one && other.work === one.work)),
    )
    const transports = new Set(shared.map(({ transport }) => transport))
    expect([...transports]).toEqual(form === 'fabric' ? [] : ['http'])
  })

  it('are healthy: the scarce service has room, and no timeout is near', () => {
    for (const system of systems) {
      const loads = system.services
        .filter(({ isScarce }) => isScarce)
        .map((one) => ((ratesOf(system.services).get(one.name) ?? 0) * one.ownMs) / one.replicas)
      expect(loads).toEqual([expect.closeTo(1000 * USUAL_LOAD, -2)])
      for (const { callee, timeoutMs } of system.services.flatMap(({ edges }) => edges)) {
        const usual = system.services.filter(({ name }) => name === callee)
        expect(usual.map((one) => timeoutMs > 8 * usualMsOf(system, one))).toEqual([true])
      }
    }
  })

  it('touch only instances that run, and never the node that the operator asks', () => {
    const touchedIn = ({ steps }: Case) =>
      steps.flatMap((step) => ('instance' in step && step.do !== 'misbehave' ? step.instance : []))
    expect(cases.flatMap(touchedIn).length).toBeGreaterThan(0)
    for (const played of cases) {
      const [observer, ...others] = allInstancesOf(played).map(({ name }) => name)
      expect(new Set([observer, ...others]).size).toBe(others.length + 1)
      expect(others).toEqual(expect.arrayContaining(touchedIn(played).map(({ name }) => name)))
    }
  })

  it('grow to any size, with entries and edges in proportion', () => {
    const { services } = largeCase(200, form).system
    expect(services).toHaveLength(200)
    expect(services.filter(isEntry).length).toBeGreaterThan(25)
    expect(services.flatMap(({ edges }) => edges).length).toBeLessThan(400)
    expectEachServiceReached({ form, services })
  })
})
