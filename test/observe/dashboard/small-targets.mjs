/**
 * Finds tap targets that are less than 44 px high on a phone. This function runs in the browser, so
 * it is plain JavaScript.
 *
 * Links inside sentences are exempt, because they are as high as their line. Marks in charts are
 * exempt, because they lead to problems that also appear in a list.
 * @returns {string[]} The height and the text of each finding.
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
