/** Which HTTP routes does the application serve, and which of them are slow or fail? */
import { faults, problemsOfWork } from '../data/fabric.ts'
import { useRecentWork } from '../data/usage.ts'
import { Filter } from '../parts/filter.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { WorkCharts } from '../parts/work-charts.tsx'
import { Subjects } from '../parts/work-lists.tsx'

export function Routes() {
  const recent = useRecentWork()
  return (
    <>
      <h1>Routes</h1>
      <p class="lead">The requests that HTTP servers answer in the processes of the nodes.</p>
      <ProblemList problems={problemsOfWork('route')} detail="brief" />
      <div class="filters">
        <Filter label="Filter by name" placeholder="Name" />
      </div>
      <Subjects kind="route" operation="" title="Requests" head="Route" recent={recent} />
      <WorkCharts scope={{ kind: 'route' }} marked={faults.value} first="">
        <h2>Over time</h2>
      </WorkCharts>
    </>
  )
}
