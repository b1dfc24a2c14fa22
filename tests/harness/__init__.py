# SPDX-License-Identifier: Apache-2.0
"""
The modules that Python tests and benchmarks share. Start with cluster.py.

Python looks for packages beside the script that it runs, so each folder of scripts has a symbolic link to this one.
"""
