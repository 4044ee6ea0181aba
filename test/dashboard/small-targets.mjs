/**
 * Runs in the page of a phone, so it is plain JavaScript for browsers: what can be tapped, and is
 * less than 44 px high. Links within sentences are as high as their line, and marks in charts lead
 * to problems that are listed, too.
 * @returns {string[]} the height and the text
 */
export function smallTargets() {
  const HEIGHT_MIN = 44
  const WITHIN_TEXT = 'p, .what, .evidence, .seen td, td.wrap, .below, .answer, .lead, .bar, .plot'
  const small = []
  for (const target of document.querySelectorAll('main :is(a, button, input, select, summary)')) {
    if (target.closest(WITHIN_TEXT) !== null && !target.matches('button')) continue
    target.scrollIntoView({ block: 'center' })
    const [box] = target.getClientRects()
    const isOff = getComputedStyle(target).pointerEvents === 'none'
    if (box === undefined || isOff || target.closest('.unseen') !== null) continue
    const isHit = (y) => {
      const hit = document.elementFromPoint(box.left + Math.min(box.width / 2, 20), y)
      return (
        hit !== null && (target.contains(hit) || hit.closest('label')?.contains(target) === true)
      )
    }
    const middle = box.top + box.height / 2
    let [top, bottom] = [middle, middle]
    while (isHit(top - 1) && middle - top < HEIGHT_MIN) top--
    while (isHit(bottom + 1) && bottom - middle < HEIGHT_MIN) bottom++
    const height = Math.round(bottom - top) + 1
    if (height < HEIGHT_MIN)
      small.push(`${height}: ${(target.textContent || target.name).trim().slice(0, 40)}`)
  }
  return small
}
