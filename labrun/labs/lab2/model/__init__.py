"""The one model of Raft in a trial, on top of labwatch.trial_model.

message_fields  the paper's methods and fields in a solution's classes, by their names
recognition     the same, by their values
cluster         known: calls, terms and leaders, while a trial runs; for the rules
history         all events of a finished trial, and queries; for diagnoses, facts and views
likely          guessed: each server's term and log, while a trial runs; for hunts
server_roles    guessed: each server's role over time; for views
message_text    requests and replies in a few words
"""
