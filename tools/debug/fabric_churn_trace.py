#!/usr/bin/env python3
"""Runs the tool of `mpreg debug` that has the name of this file."""
import os
import sys

tool = os.path.splitext(os.path.realpath(__file__))[0]
os.execvp("node", ["node", tool, *sys.argv[1:]])
