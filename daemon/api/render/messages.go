package render

import (
	"maps"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// message is the English wording of one reason code. A placeholder such as
// {count} is the JSON name of a field of reason.Reason. A suffix, as in
// {time:date}, selects another format. See expand.
type message struct {
	text string // empty for the code of a reason.Error, which brings its own
	one  string // singular form of text, if it differs
	hint string // what the user can do or expect next
	// retry makes the advice for an error end with trying again once enough machines are online.
	retry bool
}

// table holds the wording of some codes.
type table map[reason.Code]message

// tables holds the wording by topic.
var tables = []table{
	folderMessages, pathMessages, clusterMessages, storageMessages, requestMessages,
	checkpointCauses,
	alertMessages,
	guestMessages,
	publicMessages,
	webDAVMessages,
	portMappingMessages, driveMessages, relayMessages,
	tentativeMessages,
	reachMessages,
	mountMessages,
	spaceMessages,
	ownerMessages,
	acceptedMessages,
	failureMessages(),
}

// messages holds the wording of every code.
var messages = merge(tables)

// failureMessages returns the wording that package reason declares with each failure.
func failureMessages() table {
	all := table{}
	for _, f := range reason.Failures() {
		all[f.Code] = message{text: f.Message, hint: f.Advice, retry: f.Retry}
	}
	return all
}

func merge(tables []table) table {
	all := table{}
	for _, t := range tables {
		maps.Copy(all, t)
	}
	return all
}
