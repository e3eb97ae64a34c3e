"""The one model of Raft in a trial, on top of labwatch.trial_model.

message_fields  the paper's methods and fields in a solution's classes, by their names
recognition     the same, by their values
statuses        an enum, a string or a number in place of Success or VoteGranted, by its values
learning        the solution's conventions, such as indices from 0, from the values in a trial
cluster         known: calls, terms and leaders, while a trial runs; for the rules
history         all events of a finished trial, and queries; for diagnoses, facts and views
likely          guessed: the term and log that a correct server would have after its messages; for hunts
server_roles    the role and term that each server has shown, even if they are wrong; for views
message_text    requests and replies in a few words
"""
