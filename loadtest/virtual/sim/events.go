package sim

// event is something to do at a time. Events of the same time happen in the order of their ids.
type event struct {
	at int64
	id uint64
	do func()
}

func (e event) before(other event) bool {
	return e.at < other.at || (e.at == other.at && e.id < other.id)
}

// events is a binary heap with the next event first. container/heap would allocate twice for
// each event, which slows every run.
type events struct {
	list   []event
	lastID uint64
}

func (q *events) push(at int64, do func()) {
	q.lastID++
	e := event{at, q.lastID, do}
	i := len(q.list)
	q.list = append(q.list, e)
	for i > 0 && e.before(q.list[(i-1)/2]) {
		q.list[i] = q.list[(i-1)/2]
		i = (i - 1) / 2
	}
	q.list[i] = e
}

func (q *events) pop() event {
	n := len(q.list) - 1
	first, last := q.list[0], q.list[n]
	i := 0
	for child := 1; child < n; child = 2*i + 1 {
		if child+1 < n && q.list[child+1].before(q.list[child]) {
			child++
		}
		if last.before(q.list[child]) {
			break
		}
		q.list[i] = q.list[child]
		i = child
	}
	q.list[i] = last
	q.list[n] = event{}
	q.list = q.list[:n]
	return first
}
