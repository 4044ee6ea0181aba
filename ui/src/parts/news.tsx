/**
 * Announces a critical problem that starts while the dashboard is open. Screen readers read it out
 * immediately, and users on any other page see a notification.
 */
import { useSignal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { health, identityOf, openFaults } from '../data/fabric.ts'
import { Glyph } from './glyph.tsx'
import { plainly, problemPage } from './links.tsx'

const SHOWN_MS = 20_000

export function News() {
  const known = useRef<ReadonlySet<string> | undefined>(undefined)
  const fresh = useSignal<Problem | undefined>(undefined)
  const critical = openFaults.value.filter(({ severity }) => severity === 'critical')
  const isKnown = health.value !== undefined
  useEffect(() => {
    if (!isKnown) return
    const { current: before } = known
    known.current = new Set(critical.map(identityOf))
    // Problems that already exist when the dashboard is opened are not announced.
    const news = before && critical.filter((one) => !before.has(identityOf(one)))
    if (news?.[0] !== undefined) [fresh.value] = news
  }, [isKnown, critical.map(identityOf).join()])
  useEffect(() => {
    if (fresh.value === undefined) return
    const timer = setTimeout(() => {
      fresh.value = undefined
    }, SHOWN_MS)
    return () => clearTimeout(timer)
  }, [fresh.value])
  return (
    <div class="news" role="alert">
      {fresh.value !== undefined && (
        <a href={problemPage(fresh.value.id)}>
          <Glyph mark="critical" word="new critical problem:" />
          {plainly(fresh.value.summary)}
        </a>
      )}
    </div>
  )
}
